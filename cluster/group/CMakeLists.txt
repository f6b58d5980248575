target_sources(cluster_raft PRIVATE
    append_scheduler.cpp grace_period.cpp group.cpp group_check.cpp group_clocks.cpp group_host.cpp
    group_post.cpp group_recovery.cpp group_requests.cpp group_runner.cpp group_snapshot.cpp
    heartbeats.cpp housekeeper.cpp reclaim_policy.cpp snapshot_stream.cpp space_reclaimer.cpp
    worker.cpp)
target_sources(cluster_state PRIVATE command_batch.cpp)
