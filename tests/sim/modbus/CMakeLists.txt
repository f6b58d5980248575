if(NOT QUORATE_MODBUS)
    return()
endif()
target_sources(connector_simulation_test_1 PRIVATE
    poll_simulation.cpp poll_simulation_test.cpp write_simulation.cpp write_simulation_test.cpp)
