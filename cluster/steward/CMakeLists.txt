target_sources(cluster_raft PRIVATE
    disk_judge.cpp founding_wait.cpp group_steward.cpp lease_items.cpp table_lease.cpp)
