# Headers of libraries and of protoc are parsed once for each group of packages, not for every source. A source still includes what
# it uses: `make lint` reads it without them.
if(CMAKE_CXX_COMPILER_ID MATCHES Clang AND NOT CMAKE_DISABLE_PRECOMPILE_HEADERS)
  # Clang refuses a precompiled header that differs from the source in its support for threads.
  add_compile_options(-pthread "SHELL:-Xclang -fno-pch-timestamp")
  # CMake would also name the header itself, by a path that ccache 4.7 does not make relative.
  set(CMAKE_CXX_COMPILE_OPTIONS_USE_PCH -Xclang -include-pch -Xclang <PCH_FILE>)
endif()
set(headers_common
    <algorithm> <array> <atomic> <chrono> <condition_variable> <cstdint> <deque> <functional> <map> <memory> <mutex> <optional> <set>
    <span> <string> <string_view> <thread> <unordered_map> <utility> <variant> <vector>
    <absl/container/flat_hash_map.h> <absl/container/inlined_vector.h> <absl/functional/any_invocable.h>
    <absl/functional/function_ref.h> <absl/status/status.h> <absl/status/statusor.h> <fmt/format.h>)
set(headers_logging ${headers_common}
    <google/protobuf/generated_message_reflection.h> <google/protobuf/map_field_inl.h> <google/protobuf/message.h>
    <google/protobuf/repeated_field.h> <prometheus/registry.h> <spdlog/logger.h> <proto/catalog.pb.h>)
set(headers_network ${headers_logging}
    <asio/io_context.hpp> <asio/ip/tcp.hpp> <asio/post.hpp> <asio/steady_timer.hpp> <future> <grpcpp/grpcpp.h>
    <proto/meta.grpc.pb.h> <proto/pubsub.pb.h> <proto/raft.pb.h> <proto/shard.grpc.pb.h>)
set(headers_test <gmock/gmock.h> <gtest/gtest.h>)

# Their macros must be those of the group's packages.
set(links_common fmt::fmt)
set(links_logging fmt::fmt prometheus-cpp::core protobuf::libprotobuf spdlog::spdlog)
set(links_network ${links_logging} asio gRPC::grpc++)
set(links_test GTest::gmock)
# Optimizing GoogleTest's macros takes far longer than running them. The code under test is still optimized.
set(options_test $<$<CONFIG:Release>:-O0>)

# Instrumented code takes long to optimize. So builds with a sanitizer optimize only the packages in which tests spend their
# time. All others use the tests' headers, which are precompiled without optimization.
set(KDB_OPTIMIZED "" CACHE STRING "The packages that get -O1 in a build with -O0")
if(KDB_OPTIMIZED)
  set(options_common -O1)
  set(options_logging -O1)
  set(options_network -O1)
  set(options_test -O0)
endif()

# An upgraded header has the date of its package, so Ninja misses the change, and clang then refuses the precompiled headers.
find_program(KDB_DPKG_QUERY dpkg-query)
if(KDB_DPKG_QUERY)
  execute_process(COMMAND ${KDB_DPKG_QUERY} --show "*-dev" OUTPUT_VARIABLE packages)
  string(REGEX MATCHALL "[^\n]+\t[^\n]+" packages "${packages}")
  set(replaced ${KDB_HEADER_PACKAGES})
  list(REMOVE_ITEM replaced ${packages})
  file(GLOB outdated ${CMAKE_BINARY_DIR}/CMakeFiles/precompiled_*.dir/*.[gp]ch)
  if(replaced AND outdated)
    file(REMOVE ${outdated})
  endif()
  set(KDB_HEADER_PACKAGES "${packages}" CACHE INTERNAL "The packages with headers, and their versions")
endif()

file(CONFIGURE OUTPUT ${CMAKE_BINARY_DIR}/precompiled/empty.cc CONTENT "")
foreach(group common logging network)
  foreach(suffix "" _test)
    string(REGEX MATCHALL "[a-z]+" parts ${group}${suffix})
    add_library(precompiled_${group}${suffix} OBJECT ${CMAKE_BINARY_DIR}/precompiled/empty.cc)
    foreach(part ${parts})
      target_link_libraries(precompiled_${group}${suffix} PRIVATE ${links_${part}})
      target_compile_options(precompiled_${group}${suffix} PRIVATE ${options_${part}})
      target_precompile_headers(precompiled_${group}${suffix} PRIVATE ${headers_${part}})
    endforeach()
    if(CMAKE_CXX_COMPILER_ID MATCHES Clang)
      # Clang writes absolute paths into them, so ccache must not give them to another clone.
      set_property(TARGET precompiled_${group}${suffix} PROPERTY CXX_COMPILER_LAUNCHER)
      # For the sources that use them, ccache hashes this file instead. It also hashes every header in them, as the compiler lists those.
      file(CONFIGURE OUTPUT ${CMAKE_BINARY_DIR}/CMakeFiles/precompiled_${group}${suffix}.dir/cmake_pch.hxx.pch.sum CONTENT ${group}${suffix})
    endif()
    if(NOT group STREQUAL common)
      target_include_directories(precompiled_${group}${suffix} SYSTEM PRIVATE ${CMAKE_BINARY_DIR}/gen)
      add_dependencies(precompiled_${group}${suffix} generated)
    endif()
  endforeach()
endforeach()

function(kdb_use_precompiled target group)
  string(REGEX REPLACE "^kdb_" "" package ${target})
  if(package IN_LIST KDB_OPTIMIZED)
    target_compile_options(${target} PRIVATE ${options_${group}})
  elseif(KDB_OPTIMIZED AND NOT group MATCHES "_test$")
    set(group ${group}_test)
  endif()
  target_precompile_headers(${target} REUSE_FROM precompiled_${group})
  if(group MATCHES "_test$")
    target_compile_options(${target} PRIVATE ${options_test})
  endif()
endfunction()

# kdb_compile_unoptimized(TARGET GROUP): for code that takes longer to optimize than to run. Only the tests' headers are precompiled so.
function(kdb_compile_unoptimized target group)
  kdb_use_precompiled(${target} ${group}_test)
  target_link_libraries(${target} PRIVATE ${links_${group}} ${links_test})
  # Without optimization, GCC misses that CHECK never returns.
  target_compile_options(${target} PRIVATE $<$<CXX_COMPILER_ID:GNU>:-Wno-return-type>)
endfunction()
