process_test(chaos chaos_test PARALLEL 200)
process_test(chaos_commands commands_test PARALLEL 5)
