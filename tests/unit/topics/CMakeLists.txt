target_sources(state_test_1 PRIVATE
    destination_test.cpp retained_test.cpp route_table_test.cpp selector_test.cpp
    topics_script_test.cpp)
target_compile_definitions(state_test_settings INTERFACE
    TOPICS_SCRIPTS="tests/unit/topics/scripts")
