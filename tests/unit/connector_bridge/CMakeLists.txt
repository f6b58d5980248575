target_sources(connector_test_1 PRIVATE bridge_test.cpp)
