target_sources(connector_test_1 PRIVATE outputs_test.cpp rule_pump_test.cpp)
