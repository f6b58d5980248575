target_sources(state_test_1 PRIVATE lease_script_test.cpp table_holder_test.cpp)
target_compile_definitions(state_test_settings INTERFACE
    LEASE_SCRIPTS="tests/unit/lease/scripts")
