quorate_test(storage_test
    SOURCES compaction_room_test.cpp crash_test.cpp disk_plan_test.cpp durable_mark_test.cpp keys_test.cpp log_store_test.cpp
            log_writer_test.cpp memtable_test.cpp
            records_test.cpp rocks_engine_test.cpp state_store_test.cpp
            task_test.cpp wal_prefill_test.cpp wal_tail_test.cpp write_back_test.cpp
    DEPS quorate_storage quorate_faulty_files)
