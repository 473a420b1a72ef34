process_test(chaos chaos_test)
process_test(chaos_commands commands_test)
