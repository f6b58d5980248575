quorate_test(connector_republish_test
    SOURCES outputs_test.cpp rule_pump_test.cpp
    DEPS quorate_connector_republish)
