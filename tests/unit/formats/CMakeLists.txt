target_sources(state_test_1 PRIVATE
    answers_test.cpp connector_record_test.cpp dead_letters_test.cpp event_formats_test.cpp
    field_list_test.cpp fragments_test.cpp gateway_notes_test.cpp golden.cpp kept_formats_test.cpp
    level10_test.cpp level14_test.cpp
    level4_test.cpp level6_commands_test.cpp level7_test.cpp level8_test.cpp level9_test.cpp
    link_payloads_test.cpp meta_formats_test.cpp parcels_test.cpp samples.cpp selectors_test.cpp
    shard_commands_test.cpp shard_records_test.cpp spread_formats_test.cpp survey_formats_test.cpp
    delay_formats_test.cpp grant_formats_test.cpp job_formats_test.cpp suspension_formats_test.cpp
    level16_test.cpp level17_test.cpp tenant_formats_test.cpp witness_formats_test.cpp)
target_compile_definitions(state_test_settings INTERFACE
    GOLDEN_ROOT="tests/unit/formats")
