quorate_batches(storage_core LEVEL 3 DEPS quorate_proto quorate_rocksdb)
quorate_batches(storage_files LEVEL 2 DEPS quorate_proto quorate_rocksdb)
quorate_profiled(storage_core)
quorate_library(quorate_storage DEPS storage_core storage_files)
target_sources(storage_core PRIVATE
    disk_watch.cpp keys.cpp log_store.cpp log_table.cpp log_writer.cpp memory_stores.cpp
    memtable/append_hints.cpp memtable/bytewise_memtable.cpp memtable/pending_changes.cpp
    memtable/write_back_buffer.cpp records.cpp rocks_engine.cpp rocks_log.cpp rocks_state.cpp
    state_store.cpp)
target_sources(storage_files PRIVATE
    data_directory.cpp disk_plan.cpp files/allocating_files.cpp files/compaction_reserve.cpp
    files/durable_file.cpp files/patient_reads.cpp files/read_only_files.cpp files/reserve_file.cpp
    files/wal_prefill.cpp manual_compaction.cpp overlay_state.cpp read_only_engine.cpp
    rocks_open.cpp wal_tail.cpp)
target_sources(storage_files PRIVATE
    damage/checked_footers.cpp damage/checksums.cpp damage/damaged_store.cpp damage/judge.cpp
    damage/live_files.cpp damage/manifest.cpp damage/readable_state.cpp damage/rebuilt_manifest.cpp
    damage/repair.cpp damage/scrubber.cpp damage/store_copy.cpp damage/store_rewrite.cpp)
