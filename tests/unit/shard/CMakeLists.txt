quorate_library(quorate_shard_testing
    SOURCES harness.cpp script.cpp script_print.cpp
    DEPS quorate_shard quorate_catch)
quorate_test(shard_test
    SOURCES origins_test.cpp
            answer_codec_test.cpp command_test.cpp limits_test.cpp model_test.cpp retain_test.cpp script_test.cpp wildcard_test.cpp
            accounting_test.cpp end_session_test.cpp gateway_test.cpp partition_test.cpp queue_ages_test.cpp session_claims_test.cpp visits_test.cpp
            events_test.cpp parts_test.cpp
    DEPS quorate_shard quorate_shard_testing)
target_compile_definitions(shard_test
    PRIVATE SHARD_SCRIPTS="${CMAKE_CURRENT_SOURCE_DIR}/scripts")
