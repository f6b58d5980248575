target_sources(group_test_1 PRIVATE
    append_scheduler_test.cpp command_batch_test.cpp deferred_test.cpp following_test.cpp
    group_host_test.cpp group_post_test.cpp group_test.cpp heartbeats_test.cpp housekeeper_test.cpp
    inline_worker_test.cpp reclaim_policy_test.cpp rejoin_test.cpp snapshot_rules_test.cpp
    snapshot_stream_test.cpp state_check_test.cpp torn_log_test.cpp)
target_sources(group_test_4 PRIVATE removal_test.cpp replicated_group_test.cpp
    restored_disks_test.cpp stateless_test.cpp)
target_sources(group_test_2 PRIVATE many_groups_test.cpp)
