# Tests of real client libraries and frameworks. Exit code 77: the package registry cannot be reached, and the test says so.
process_test(redis_py redis_py_test PARALLEL 5)
process_test(pubsub pubsub_test PARALLEL 10)
process_test(grpc_python grpc_python_test PARALLEL 25)
process_test(redis_benchmark redis_benchmark_test PARALLEL 5)

# The recipe for a move from a running Redis. It waits for sessions to expire, four times.
process_test(live_import live_import_test CLIENTS PARALLEL 50)

# These install their libraries from a registry, or need another language.
process_test(redis_py_locks redis_py_locks_test CLIENTS PARALLEL 10)
process_test(redis_py_seeds redis_py_seeds_test CLIENTS PARALLEL 5)
process_test(first_application first_application_test CLIENTS PARALLEL 10)
process_test(django django_test CLIENTS PARALLEL 5)
process_test(celery celery_test CLIENTS PARALLEL 20)
process_test(rq rq_test CLIENTS PARALLEL 20)
process_test(dramatiq dramatiq_test CLIENTS PARALLEL 10)
process_test(go_redis go_redis_test CLIENTS PARALLEL 5)
process_test(rueidis rueidis_test CLIENTS PARALLEL 20)
process_test(grpc_go grpc_go_test CLIENTS PARALLEL 25)
process_test(asynq asynq_test CLIENTS PARALLEL 20)
process_test(node node_test CLIENTS PARALLEL 5)
process_test(bullmq bullmq_test CLIENTS PARALLEL 10)
process_test(bullmq_flow bullmq_flow_test CLIENTS PARALLEL 10)
process_test(redisson redisson_test CLIENTS PARALLEL 40)
process_test(spring_session spring_session_test CLIENTS PARALLEL 40)
process_test(sidekiq sidekiq_test CLIENTS PARALLEL 15)
process_test(laravel laravel_test CLIENTS PARALLEL 15)
process_test(rediss rediss_test CLIENTS PARALLEL 15)
