# The clients of `make bench`; bench.py runs them. kdb_proto is for files of proto/ only, so protoc is called here.
set(out ${CMAKE_BINARY_DIR}/gen/e2e/bench)
set(generated ${out}/etcd_rpc.pb.cc ${out}/etcd_rpc.pb.h ${out}/etcd_rpc.grpc.pb.cc ${out}/etcd_rpc.grpc.pb.h)
file(MAKE_DIRECTORY ${out})
add_custom_command(OUTPUT ${generated} DEPENDS etcd_rpc.proto
  COMMAND protobuf::protoc --proto_path=${CMAKE_SOURCE_DIR} --cpp_out=${CMAKE_BINARY_DIR}/gen
          --grpc_out=${CMAKE_BINARY_DIR}/gen --plugin=protoc-gen-grpc=$<TARGET_FILE:gRPC::grpc_cpp_plugin>
          ${CMAKE_CURRENT_SOURCE_DIR}/etcd_rpc.proto)
add_library(kdb_etcd_proto STATIC EXCLUDE_FROM_ALL ${generated})
target_include_directories(kdb_etcd_proto SYSTEM PUBLIC ${CMAKE_BINARY_DIR}/gen)
target_link_libraries(kdb_etcd_proto PUBLIC protobuf::libprotobuf gRPC::grpc++)
target_compile_options(kdb_etcd_proto PRIVATE -w)
add_custom_target(generate_etcd_proto DEPENDS ${generated})
add_dependencies(generated generate_etcd_proto)

add_executable(grpc_put_bench EXCLUDE_FROM_ALL grpc_put_bench.cc)
target_include_directories(grpc_put_bench PRIVATE ${CMAKE_SOURCE_DIR})
target_link_libraries(grpc_put_bench PRIVATE kdb_etcd_proto kdb_kv_proto CLI11::CLI11 nlohmann_json::nlohmann_json
                      fmt::fmt Threads::Threads)

add_executable(resp_group_bench EXCLUDE_FROM_ALL resp_group_bench.cc resp_request.cc)
target_include_directories(resp_group_bench PRIVATE ${CMAKE_SOURCE_DIR})
target_link_libraries(resp_group_bench PRIVATE kdb_resp kdb_shard asio CLI11::CLI11 nlohmann_json::nlohmann_json fmt::fmt
                      Threads::Threads)

add_executable(resp_move_bench EXCLUDE_FROM_ALL resp_move_bench.cc)
target_include_directories(resp_move_bench PRIVATE ${CMAKE_SOURCE_DIR})
target_link_libraries(resp_move_bench PRIVATE kdb_resp kdb_shard asio CLI11::CLI11 nlohmann_json::nlohmann_json fmt::fmt
                      Threads::Threads)

add_executable(resp_mix_bench EXCLUDE_FROM_ALL resp_mix_bench.cc)
target_include_directories(resp_mix_bench PRIVATE ${CMAKE_SOURCE_DIR})
target_link_libraries(resp_mix_bench PRIVATE kdb_resp asio CLI11::CLI11 nlohmann_json::nlohmann_json fmt::fmt Threads::Threads)
add_custom_target(bench_clients DEPENDS grpc_put_bench resp_group_bench resp_mix_bench resp_move_bench slow_disk)

python_test(e2e.bench bench_test)
python_test(e2e.bench_collections collection_test)
python_test(e2e.bench_parts parts_test)
python_test(e2e.bench_page page_test)
python_test(e2e.bench_disks disks_test)
python_test(e2e.bench_scale_out scale_out_test)
set_tests_properties(e2e.bench e2e.bench_scale_out e2e.bench_disks e2e.bench_collections e2e.bench_parts e2e.bench_page
  PROPERTIES LABELS tools TIMEOUT ${KDB_TEST_SECONDS})
