target_sources(storage_test_1 PRIVATE
    compaction_room_test.cpp disk_plan_test.cpp durable_mark_test.cpp keys_test.cpp
    log_store_test.cpp log_writer_test.cpp memtable_test.cpp records_test.cpp rocks_engine_test.cpp
    state_store_test.cpp task_test.cpp wal_prefill_test.cpp wal_tail_test.cpp write_back_test.cpp)
target_sources(storage_test_2 PRIVATE
    crash_test.cpp damage_test.cpp patient_reads_test.cpp repair_test.cpp)
