if(NOT QUORATE_MODBUS)
    return()
endif()
target_sources(connector_test_1 PRIVATE
    definition_test.cpp gateway_test.cpp pacer_test.cpp point_test.cpp read_cycle_test.cpp
    transactions_test.cpp)
