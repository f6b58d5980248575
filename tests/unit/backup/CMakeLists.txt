quorate_test(backup_test SOURCES backup_file_test.cpp DEPS quorate_backup_file)
quorate_test(restore_test SOURCES restore_test.cpp overlay_state_test.cpp shard_reconciler_test.cpp
             DEPS quorate_backup quorate_faulty_files)
