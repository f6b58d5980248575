target_sources(storage_test_1 PRIVATE
    backup_file_test.cpp overlay_state_test.cpp shard_reconciler_test.cpp)
target_sources(storage_test_2 PRIVATE restore_test.cpp)
