# Tests of real client libraries and frameworks. Exit code 77: the package registry cannot be reached, and the test says so.
# Debian's redis-py belongs to Debian's Python.
if(EXISTS /usr/bin/python3)
  set(Python3_EXECUTABLE /usr/bin/python3)
endif()
foreach(client redis_py redis_py_locks django pubsub go_redis rueidis node redisson grpc_go grpc_python
    sidekiq celery asynq bullmq rq laravel spring_session redis_benchmark rediss)
  process_test(${client} ${client}_test)
endforeach()
