quorate_test(group_test
    SOURCES append_scheduler_test.cpp inline_worker_test.cpp
            command_batch_test.cpp deferred_test.cpp
            group_host_test.cpp group_post_test.cpp group_test.cpp
            heartbeats_test.cpp housekeeper_test.cpp reclaim_policy_test.cpp many_groups_test.cpp rejoin_test.cpp
            following_test.cpp removal_test.cpp replicated_group_test.cpp snapshot_stream_test.cpp state_check_test.cpp
            torn_log_test.cpp
    DEPS quorate_group quorate_link_testing quorate_faulty_files)

# Once more, with the places where R-8 can be taken out; nothing of it leaves a node.
get_target_property(sources quorate_group SOURCES)
list(FILTER sources EXCLUDE REGEX group_post)
list(TRANSFORM sources PREPEND "${PROJECT_SOURCE_DIR}/cluster/group/")
quorate_library(quorate_group_mutants
    SOURCES ${sources} DEPS quorate_base quorate_raft_mutants quorate_storage)
quorate_test(group_rules_test SOURCES snapshot_rules_test.cpp DEPS quorate_group_mutants)
