# Today's programs on the data directories that released ones wrote.
process_test(releases releases_test PARALLEL 100)
process_test(raise raise_test PARALLEL 30)
process_test(finalize finalize_test PARALLEL 60)
process_test(kept_backups backup_test QUICK PARALLEL 30)
process_test(kept_clusters cluster_test QUICK PARALLEL 35)
process_test(kept_standbys standby_test PARALLEL 25)

python_test(e2e.released_names names ${CMAKE_SOURCE_DIR} ${CMAKE_BINARY_DIR}/bin)
python_test(e2e.names_test names_test)
set_tests_properties(e2e.released_names e2e.names_test PROPERTIES LABELS unit TIMEOUT ${KDB_TEST_SECONDS})
