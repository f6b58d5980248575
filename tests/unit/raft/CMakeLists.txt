target_sources(raft_test_1 PRIVATE
    configuration_test.cpp election_test.cpp message_codec_test.cpp progress_test.cpp
    quiescence_test.cpp raft_cluster.cpp raft_log_test.cpp raft_replica.cpp random_test.cpp
    read_index_test.cpp replication_test.cpp script.cpp script_group.cpp script_test.cpp
    snapshot_test.cpp transfer_test.cpp)
target_sources(raft_test_2 PRIVATE membership_test.cpp script_describe.cpp)
target_compile_definitions(raft_test_settings INTERFACE
    QUORATE_RAFT_SCRIPTS="tests/unit/raft/scripts")
