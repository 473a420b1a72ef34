# Frame pointers stay so that perf can walk stacks. ccache and mold are used where present.
option(KDB_WERROR "Make warnings errors, for contributors and CI" OFF)
add_compile_options(-Wall -Wextra $<$<BOOL:${KDB_WERROR}>:-Werror> -fno-omit-frame-pointer)
if(CMAKE_CXX_COMPILER_ID MATCHES "Clang")
  add_compile_options(-Wthread-safety)
else()
  # GCC 12 reports inlined vectors and optionals that were checked a line before. Preprocessing alone, as ccache does, uses precompiled
  # headers, too.
  add_compile_options(-Wno-maybe-uninitialized -fpch-preprocess)
endif()

find_program(KDB_CCACHE ccache)
if(KDB_CCACHE)
  # Clones and worktrees share what is cached: no path of theirs counts. The sloppiness is what precompiled headers need.
  set(CMAKE_CXX_COMPILER_LAUNCHER
      ${CMAKE_COMMAND} -E env CCACHE_BASEDIR=${CMAKE_SOURCE_DIR} CCACHE_NOHASHDIR=1
      CCACHE_SLOPPINESS=pch_defines,time_macros CCACHE_DEPEND=1 CCACHE_PCH_EXTSUM=1 ${KDB_CCACHE})
endif()
find_program(KDB_MOLD mold)
if(KDB_MOLD)
  add_link_options(-fuse-ld=mold)
  # The linker keeps the first copy of a template's function. Tests are not optimized, so the libraries come before them.
  string(REPLACE "<OBJECTS> -o <TARGET> <LINK_LIBRARIES>" "-o <TARGET> <LINK_LIBRARIES> <OBJECTS>"
         CMAKE_CXX_LINK_EXECUTABLE "${CMAKE_CXX_LINK_EXECUTABLE}")
endif()

set(KDB_SANITIZE "" CACHE STRING "Comma-separated -fsanitize= list, for the asan and tsan presets")
if(KDB_SANITIZE)
  add_compile_options(-fsanitize=${KDB_SANITIZE} -fno-sanitize-recover=all)
  add_link_options(-fsanitize=${KDB_SANITIZE})
endif()
if(KDB_SANITIZE MATCHES undefined)
  # This check opens a pipe. In the tests that use up all descriptors, it would report every object as invalid.
  add_compile_options(-fno-sanitize=vptr)
endif()
if(KDB_SANITIZE MATCHES thread AND CMAKE_CXX_COMPILER_ID STREQUAL GNU)
  # GCC says that TSan does not see fences. Asio's headers have some, beside their mutexes.
  add_compile_options(-Wno-tsan)
endif()

option(KDB_FUZZ "Build the fuzz targets (preset fuzz; clang)" OFF)
if(KDB_FUZZ)
  # In code without coverage counters libFuzzer is blind, so the libraries have them, too.
  add_compile_options(-fsanitize=fuzzer-no-link)
endif()

option(KDB_MUTANTS "Compile the known bugs in, for `make mutants` (pkg/base/mutant.h)" OFF)
# Only sources with known bugs are compiled with the definition: ccache has all others from an ordinary build.
function(kdb_enable_mutants)
  foreach(source ${ARGN})
    file(STRINGS ${source} uses REGEX "KDB_MUTANT\\(" LIMIT_COUNT 1)
    if(uses)
      set_property(SOURCE ${source} APPEND PROPERTY COMPILE_DEFINITIONS KDB_MUTANTS)
    endif()
  endforeach()
endfunction()
