# What clients see, against Redis 7.0, 7.4 and 8, Valkey 9 and Redis's documentation.
process_test(differential differential_test PARALLEL 10)
process_test(differential_groups differential_test PARALLEL 10 --groups 3)
process_test(newer newer_test PARALLEL 10)
process_test(newer_groups newer_test PARALLEL 10 --groups 3)
process_test(connection connection_test)  # its largest values must pass within the proxy's deadline
process_test(queueing queueing_test PARALLEL 10)
process_test(scan scan_test PARALLEL 10)
process_test(acl acl_test PARALLEL 5)
process_test(acl_import acl_import_test PARALLEL 10)
