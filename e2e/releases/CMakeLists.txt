# Today's programs on the data directories that released ones wrote.
process_test(releases releases_test PARALLEL 100)
process_test(upgrade_move upgrade_move_test PARALLEL 180)
process_test(kept_backups backup_test PARALLEL 20)
process_test(kept_clusters cluster_test PARALLEL 20)
