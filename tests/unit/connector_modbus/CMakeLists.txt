if(TARGET quorate_connector_modbus)
    quorate_test(connector_modbus_test
        SOURCES definition_test.cpp gateway_test.cpp pacer_test.cpp point_test.cpp
                read_cycle_test.cpp transactions_test.cpp
        DEPS quorate_connector_modbus)
endif()
