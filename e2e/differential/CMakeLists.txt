# What clients see, against Debian's redis-server 7.0 and Redis's documentation.
process_test(differential differential_test)  # short expiries must pass at both servers alike
process_test(differential_groups differential_test --groups 3)
process_test(connection connection_test PARALLEL 10)
process_test(scan scan_test PARALLEL 10)
process_test(acl acl_test PARALLEL 5)
