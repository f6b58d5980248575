quorate_library(quorate_storage
    SOURCES data_directory.cpp disk_watch.cpp keys.cpp log_store.cpp log_table.cpp log_writer.cpp memory_stores.cpp
            records.cpp rocks_engine.cpp rocks_log.cpp rocks_state.cpp state_store.cpp wal_tail.cpp
            disk_plan.cpp manual_compaction.cpp files/allocating_files.cpp files/reserve_file.cpp
            files/compaction_reserve.cpp files/durable_file.cpp files/wal_prefill.cpp
            memtable/append_hints.cpp memtable/pending_changes.cpp memtable/write_back_buffer.cpp
            overlay_state.cpp read_only_engine.cpp files/read_only_files.cpp
    DEPS quorate_base
    PRIVATE_DEPS quorate_rocksdb fmt::fmt)
