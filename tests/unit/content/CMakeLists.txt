target_sources(security_test_2 PRIVATE
    content_text_test.cpp json_schema_test.cpp payload_checks_test.cpp)
