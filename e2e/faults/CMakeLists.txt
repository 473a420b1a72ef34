# Fault tests on real processes. `ctest -L process` runs them short; e2e/faults/run runs them in full.
process_test(kill kill_test PARALLEL 30 --rounds 10)
process_test(power_off kill_test PARALLEL 40 --rounds 10 --power-off)
process_test(power_off_lost_syncs kill_test PARALLEL 15 --rounds 5 --power-off --lose-syncs all)
process_test(power_off_lost_fdatasync kill_test PARALLEL 15 --rounds 5 --power-off --lose-syncs fdatasync)
process_test(power_off_lost_appends kill_test PARALLEL 10 --rounds 5 --power-off --lose-syncs appends)
process_test(power_off_lost_early kill_test --rounds 5 --power-off --lose-syncs early)  # the kill must come within 100 ms of a write
process_test(leader_gap leader_gap_test --rounds 10 --limit-ms 8000)
process_test(dns_failover dns_failover_test --rounds 1 --limit-ms 5000)
process_test(transfer transfer_test --rounds 10 --limit-ms 2000)
process_test(rolling rolling_test --limit-ms 2000)
process_test(upgrade upgrade_test PARALLEL 15)
process_test(sigstop sigstop_test --rounds 3 --limit-ms 4500)
process_test(slow_follower slow_follower_test PARALLEL 10)
process_test(snapshot snapshot_test PARALLEL 60 --rounds 3)
process_test(catch_up catch_up_test)
process_test(abuse abuse_test --limit-ms 8000)
process_test(membership membership_test PARALLEL 20)
process_test(scaling scaling_test)  # the kill must come before the move ends
process_test(loans loans_test PARALLEL 25)
process_test(loan_limits loan_limits_test)
process_test(recover recover_test PARALLEL 45)
process_test(rescue rescue_test PARALLEL 40)
process_test(rescue_store rescue_store_test PARALLEL 40)
process_test(rescue_refusals rescue_refusals_test PARALLEL 15)
process_test(rescue_meta rescue_meta_test PARALLEL 50)
process_test(rescue_loans rescue_loans_test PARALLEL 30)
process_test(rescue_moves rescue_moves_test)  # the kill must come before the move ends
process_test(rescue_resume rescue_resume_test)  # the kill must come before the rescue ends
process_test(budget budget_test)
process_test(crowd crowd_test)
process_test(crowd_groups crowd_test --groups 3)
process_test(far far_test)
process_test(damage damage_test PARALLEL 30)
process_test(hash_check hash_check_test)  # races with the restart of a server
process_test(digest digest_test)
process_test(slow_disk slow_disk_test --rounds 2)  # no command may time out
process_test(disk disk_test PARALLEL 45)
process_test(descriptors descriptors_test)
