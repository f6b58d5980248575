target_sources(connector_test_1 PRIVATE
    attachment_test.cpp listing_test.cpp payloads_test.cpp point_value_test.cpp)
