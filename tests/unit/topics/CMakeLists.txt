quorate_test(topics_test
    SOURCES destination_test.cpp retained_test.cpp route_table_test.cpp selector_test.cpp
            topics_script_test.cpp
    DEPS quorate_topics)
target_compile_definitions(topics_test PRIVATE TOPICS_SCRIPTS="${CMAKE_CURRENT_SOURCE_DIR}/scripts")
