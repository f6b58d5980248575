quorate_test(connector_runtime_test
    SOURCES kinds_test.cpp placement_test.cpp saturation_watch_test.cpp
    DEPS quorate_connector_runtime)
