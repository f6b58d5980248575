target_sources(cluster_runtime PRIVATE
    backup_maker.cpp damaged_state.cpp
    import.cpp offline_replica.cpp offline_shard.cpp restore.cpp salvage.cpp
    salvaged_group.cpp session_importer.cpp shard_reconciler.cpp state_cuts.cpp)
