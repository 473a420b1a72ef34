# Headers of libraries and of protoc are parsed once for each group of packages, not for every source. A source still includes what
# it uses: `make lint` reads it without them.
# With clang, ccache would need options of its own for them.
if(NOT CMAKE_CXX_COMPILER_ID STREQUAL GNU)
  set(CMAKE_DISABLE_PRECOMPILE_HEADERS ON)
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

file(WRITE ${CMAKE_BINARY_DIR}/precompiled/empty.cc "")
foreach(group common logging network)
  foreach(suffix "" _test)
    string(REGEX MATCHALL "[a-z]+" parts ${group}${suffix})
    add_library(precompiled_${group}${suffix} OBJECT ${CMAKE_BINARY_DIR}/precompiled/empty.cc)
    foreach(part ${parts})
      target_link_libraries(precompiled_${group}${suffix} PRIVATE ${links_${part}})
      target_compile_options(precompiled_${group}${suffix} PRIVATE ${options_${part}})
      target_precompile_headers(precompiled_${group}${suffix} PRIVATE ${headers_${part}})
    endforeach()
    if(NOT group STREQUAL common)
      target_include_directories(precompiled_${group}${suffix} SYSTEM PRIVATE ${CMAKE_BINARY_DIR}/gen)
      add_dependencies(precompiled_${group}${suffix} generated)
    endif()
  endforeach()
endforeach()

function(kdb_use_precompiled target group)
  target_precompile_headers(${target} REUSE_FROM precompiled_${group})
  if(group MATCHES "_test$")
    target_compile_options(${target} PRIVATE ${options_test})
  endif()
endfunction()
