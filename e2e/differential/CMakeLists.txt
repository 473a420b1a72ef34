# What clients see, against Debian's redis-server 7.0 and Redis's documentation.
process_test(differential differential_test)
process_test(connection connection_test)
process_test(scan scan_test)
process_test(acl acl_test)
