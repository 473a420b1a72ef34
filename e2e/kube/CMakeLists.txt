# The cases need a Kubernetes cluster: make e2e. Exit code 77: the Go module proxy cannot be reached, and the test says so.
python_test(e2e.kube unit_test --build ${CMAKE_BINARY_DIR} --name kube)
set_tests_properties(e2e.kube PROPERTIES LABELS tools TIMEOUT ${KDB_TEST_SECONDS} SKIP_RETURN_CODE 77)
