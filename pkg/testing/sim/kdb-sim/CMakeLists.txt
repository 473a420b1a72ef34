set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)
add_executable(kdb-sim main.cc)
target_link_libraries(kdb-sim PRIVATE kdb_sim_runner CLI11::CLI11)
kdb_use_allocator(kdb-sim)
kdb_compile_unoptimized(kdb-sim network)

# A seed takes over ten times as long under a sanitizer, so those builds run a share of them. TSan needs few, because a simulation
# has one thread besides those of RocksDB. They leave out the seeds that once failed, too.
if(KDB_SANITIZE MATCHES thread)
  set(divisor 100)
elseif(KDB_SANITIZE)
  set(divisor 20)
else()
  set(divisor 1)
  set(known --known ${CMAKE_CURRENT_SOURCE_DIR}/../seeds.txt)
endif()

# The seeds are fixed, so that the same code gives the same result; `make sim` draws new ones. Each test uses all cores, so they
# run one after another. They do not reserve the cores, or ctest would start them only after all process tests.
function(sim_test name first seeds)
  math(EXPR seeds "(${seeds} + ${divisor} - 1) / ${divisor}")
  kdb_add_background_test(sim.${name} sim $<TARGET_FILE:kdb-sim> run --first ${first} --seeds ${seeds} ${ARGN})
  set_tests_properties(sim.${name} PROPERTIES RESOURCE_LOCK simulation)
endfunction()

sim_test(Seeds 1 300 ${known})
sim_test(NewerSeeds 1001 30)
sim_test(RocksSeeds 1 50 engine=rocks)
sim_test(BackupSeeds 1 21 backups=1 moves=1 shards=3 quiet=0 deadline=3s)
sim_test(CopyBackupSeeds 1 4 backups=1 copies=1 moves=0 shards=2 flushes=0 empty-shards=0 queues=0 upgrades=0 quiet=0 deadline=3s)
sim_test(RocksBackupSeeds 1 2 backups=1 moves=1 shards=2 quiet=0 deadline=3s engine=rocks)
set(bank bank=1 flushes=0 quiet=0 upgrades=0 queues=0 page-bytes=48 think=20ms)
sim_test(BankSeeds 1 6 ${bank} moves=1 shards=3)
sim_test(BankBackupSeeds 1 3 ${bank} backups=1 shards=2 deadline=3s)
sim_test(OrderBackupSeeds 1 3 ${bank} order=1 backups=1 shards=3 deadline=3s)
sim_test(ClockSeeds 1 3 ${bank} moves=1 shards=3 clocks-return=1 faults=clock,transfer,kill time=16s)
sim_test(RescueSeeds 1 21 rescue=1)
sim_test(ReturnSeeds 1 21 rescue=1 returns=1 moves=0 backups=0)
sim_test(LeaseSeeds 1 21 leases=1 proxies=2 faults=clock,freeze,partition,one-way,weather,transfer,kill,power-off,members)
