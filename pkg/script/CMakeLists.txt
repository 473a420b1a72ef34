# Apply levels up to 7 were released with GCC's default, and must keep their results.
set_source_files_properties(fused_math.cc PROPERTIES COMPILE_OPTIONS -ffp-contract=fast)
add_subdirectory(text)
kdb_package(script DEPS kdb_resp kdb_script_text)
