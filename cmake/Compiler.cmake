# Chooses the compiler, unless CXX or a preset names one. Clang compiles faster than GCC, above all the tests.
# Other processors than x86-64 stay with GCC: up to apply level 7, scripts depend on where it fuses arithmetic (pkg/script/README.md).
cmake_host_system_information(RESULT processor QUERY OS_PLATFORM)
if(NOT DEFINED CMAKE_CXX_COMPILER AND NOT DEFINED ENV{CXX} AND processor STREQUAL x86_64)
  find_program(KDB_CLANG clang++)
  if(KDB_CLANG)
    set(CMAKE_CXX_COMPILER ${KDB_CLANG})
  endif()
endif()
