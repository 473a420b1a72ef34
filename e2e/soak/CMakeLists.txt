# `make soak` starts the run itself.
python_test(e2e.soak verdict_test)
set_tests_properties(e2e.soak PROPERTIES LABELS unit TIMEOUT ${KDB_TEST_SECONDS})
