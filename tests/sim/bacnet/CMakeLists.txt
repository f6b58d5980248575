if(NOT QUORATE_BACNET)
    return()
endif()
target_sources(connector_simulation_test_1 PRIVATE
    model_device.cpp site_simulation.cpp site_simulation_test.cpp)
