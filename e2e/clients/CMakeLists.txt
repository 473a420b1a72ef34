# Tests of real client libraries and frameworks. Exit code 77: the package registry cannot be reached, and the test says so.
find_package(Python3 REQUIRED COMPONENTS Interpreter)
# Debian's redis-py belongs to Debian's Python.
set(system_python /usr/bin/python3)
if(NOT EXISTS ${system_python})
  set(system_python ${Python3_EXECUTABLE})
endif()
foreach(client redis_py redis_py_locks django pubsub go_redis rueidis node redisson grpc_go grpc_python
    sidekiq celery asynq bullmq rq laravel spring_session redis_benchmark rediss)
  add_test(NAME process.${client}
    COMMAND ${system_python} -B ${CMAKE_CURRENT_SOURCE_DIR}/${client}_test.py --build ${CMAKE_BINARY_DIR} --name ${client})
  set_tests_properties(process.${client} PROPERTIES LABELS process RUN_SERIAL ON SKIP_RETURN_CODE 77)
  process_test_time(${client})
endforeach()
