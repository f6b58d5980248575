if(NOT TARGET connector_opcua)
    return()
endif()
target_sources(connector_test_1 PRIVATE gateway_test.cpp values_test.cpp)
