quorate_library(quorate_group
    SOURCES alarm.cpp append_scheduler.cpp
            command_batch.cpp group.cpp group_check.cpp group_host.cpp group_post.cpp
            group_recovery.cpp group_requests.cpp group_runner.cpp group_snapshot.cpp heartbeats.cpp housekeeper.cpp
            grace_period.cpp reclaim_policy.cpp snapshot_stream.cpp space_keeper.cpp worker.cpp
    DEPS quorate_base quorate_raft quorate_storage quorate_link)
