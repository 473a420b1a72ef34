# One feature a test, on real processes.
process_test(tls tls_test)  # no command may be slow or refused
process_test(client_tls client_tls_test PARALLEL 10)
process_test(messages messages_test)  # an unplanned election would end its subscribers
process_test(blocking blocking_test --limit-ms 8000)
process_test(streams streams_test PARALLEL 5)
process_test(tracking tracking_test PARALLEL 5)
process_test(applications applications_test PARALLEL 15)
process_test(databases databases_test PARALLEL 10)
process_test(cross_group cross_group_test PARALLEL 15)
process_test(cross_group_signals cross_group_signals_test PARALLEL 5)
process_test(large_keys large_keys_test PARALLEL 25)
process_test(import import_test PARALLEL 5)
process_test(replay replay_test PARALLEL 25)
process_test(compare compare_test PARALLEL 30)
process_test(backup backup_test PARALLEL 30)
process_test(archive archive_test PARALLEL 25)
process_test(standby_region standby_region_test PARALLEL 15)
process_test(backup_rounds backup_rounds_test PARALLEL 15)
process_test(s3 s3_test CLIENTS)
process_test(export export_test PARALLEL 10)
process_test(expiry_hold expiry_hold_test PARALLEL 20)
process_test(functions functions_test PARALLEL 5)
process_test(script_cost script_cost_test PARALLEL 20)
process_test(quiet_scripts quiet_scripts_test PARALLEL 5)
process_test(users users_test PARALLEL 10)
process_test(replace_redis replace_redis_test)  # a standalone, as below
process_test(standalone standalone_test)  # it chooses its own ports, so other tests cannot reserve theirs beside it
