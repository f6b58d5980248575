if(TARGET quorate_connector_bacnet)
    quorate_test(bacnet_simulation_test
        SOURCES model_device.cpp site_simulation.cpp site_simulation_test.cpp
        DEPS quorate_connector_bacnet)
endif()
