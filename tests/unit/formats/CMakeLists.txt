quorate_test(formats_test
    SOURCES event_formats_test.cpp gateway_notes_test.cpp golden.cpp samples.cpp answers_test.cpp fragments_test.cpp level4_test.cpp meta_formats_test.cpp parcels_test.cpp
            selectors_test.cpp shard_commands_test.cpp shard_records_test.cpp survey_formats_test.cpp witness_formats_test.cpp
            level6_commands_test.cpp level7_test.cpp level8_test.cpp level9_test.cpp level10_test.cpp connector_record_test.cpp
            dead_letters_test.cpp level14_test.cpp link_payloads_test.cpp spread_formats_test.cpp
            "${PROJECT_SOURCE_DIR}/broker/connector/runtime/record.cpp"
    DEPS quorate_meta quorate_runtime quorate_shard)
target_compile_definitions(formats_test PRIVATE GOLDEN_ROOT="${CMAKE_CURRENT_SOURCE_DIR}")
