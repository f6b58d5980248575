quorate_test(connector_gateway_test
    SOURCES attachment_test.cpp listing_test.cpp payloads_test.cpp point_value_test.cpp
    DEPS quorate_connector_gateway)
