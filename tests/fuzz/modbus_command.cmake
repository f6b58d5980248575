if(TARGET quorate_connector_modbus)
    quorate_fuzzer(modbus_command_fuzz SOURCES modbus_command_fuzz.cpp DEPS quorate_modbus_points)
endif()
