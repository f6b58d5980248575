quorate_library(quorate_backup
    SOURCES backup_maker.cpp import.cpp offline_shard.cpp restore.cpp session_importer.cpp
            offline_replica.cpp salvage.cpp salvaged_group.cpp shard_reconciler.cpp state_cuts.cpp
    DEPS quorate_base quorate_backup_file quorate_group quorate_link quorate_shard quorate_storage
    PRIVATE_DEPS quorate_meta quorate_node)
