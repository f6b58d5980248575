target_sources(connector_test_1 PRIVATE blame_test.cpp sink_pump_test.cpp)
