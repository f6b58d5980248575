target_sources(state_test_1 PRIVATE gate_script_test.cpp stream_script_test.cpp stream_test.cpp)
target_sources(state_test_3 PRIVATE shared_filter_test.cpp)
target_compile_definitions(state_test_settings INTERFACE
    STREAM_SCRIPTS="tests/unit/stream/scripts")
