# Planned faults must cause no client error. Without namespaces, both tests also use the same addresses.
process_test(chaos chaos_test)
process_test(chaos_commands commands_test)
