target_sources(connector_test_1 PRIVATE
    flight_limit_test.cpp kinds_test.cpp placement_test.cpp saturation_watch_test.cpp)
