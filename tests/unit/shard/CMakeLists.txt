target_sources(state_test_2 PRIVATE
    admin_reads_test.cpp
    accounting_test.cpp command_test.cpp end_session_test.cpp events_test.cpp gateway_test.cpp
    limits_test.cpp model_test.cpp origins_test.cpp partition_test.cpp parts_test.cpp
    queue_ages_test.cpp replay_test.cpp retain_test.cpp script_test.cpp session_claims_test.cpp
    suspension_test.cpp usage_test.cpp visits_test.cpp wildcard_test.cpp)
target_sources(quorate_cluster_support PRIVATE harness.cpp script.cpp script_print.cpp)
target_sources(state_test_1 PRIVATE invariants_test.cpp wall_test.cpp)
target_sources(state_test_3 PRIVATE answer_codec_test.cpp downtime_test.cpp promise_test.cpp
    waiting_test.cpp)
target_compile_definitions(state_test_settings INTERFACE
    SHARD_SCRIPTS="tests/unit/shard/scripts")
