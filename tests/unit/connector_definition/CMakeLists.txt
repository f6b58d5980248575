quorate_test(connector_definition_test
    SOURCES condition_test.cpp definition_test.cpp template_test.cpp
    DEPS quorate_connector_definition)
