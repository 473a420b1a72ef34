set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)
add_executable(kdb-sim main.cc)
target_link_libraries(kdb-sim PRIVATE kdb_sim_runner CLI11::CLI11)
kdb_use_allocator(kdb-sim)

# On all cores, so that ctest runs nothing beside it. The seeds are fixed, so that the same code gives the same result; `make sim` draws new ones.
cmake_host_system_information(RESULT cores QUERY NUMBER_OF_LOGICAL_CORES)
math(EXPR seeds "300 / ${KDB_SLOWDOWN}")
math(EXPR rocks_seeds "50 / ${KDB_SLOWDOWN}")
add_test(NAME sim.Seeds COMMAND kdb-sim run --first 1 --seeds ${seeds} --known ${CMAKE_CURRENT_SOURCE_DIR}/../seeds.txt)
add_test(NAME sim.RocksSeeds COMMAND kdb-sim run --first 1 --seeds ${rocks_seeds} engine=rocks)
set_tests_properties(sim.Seeds sim.RocksSeeds PROPERTIES LABELS sim PROCESSORS ${cores} TIMEOUT 1500)
