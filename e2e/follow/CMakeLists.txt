# kdb-backup import --follow, from real Redis and Valkey servers.
process_test(follow_replay replay_test PARALLEL 30)
process_test(follow_kills_short kills_test QUICK PARALLEL 15 --sources redis-7.4)
process_test(follow_scan_short scan_test QUICK PARALLEL 12 --only no_psync)
process_test(follow_page page_test PARALLEL 5)

process_test(follow_kills kills_test CLIENTS PARALLEL 40 --sources redis-8 valkey-9 redis-cluster)
process_test(follow_links links_test CLIENTS PARALLEL 25)
process_test(follow_scan scan_test CLIENTS PARALLEL 80)
process_test(follow_scan_refusals scan_refusals_test CLIENTS PARALLEL 70)
process_test(follow_switch switch_test CLIENTS PARALLEL 30)
process_test(follow_refusals refusals_test CLIENTS PARALLEL 20)
process_test(follow_traffic traffic_test CLIENTS PARALLEL 25)
