# Today's programs on the data directories that released ones wrote.
process_test(releases releases_test)
process_test(upgrade_move upgrade_move_test)
process_test(kept_backups backup_test)
