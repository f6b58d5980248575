if(TARGET quorate_connector_modbus)
    quorate_fuzzer(modbus_answer_fuzz SOURCES modbus_answer_fuzz.cpp DEPS quorate_modbus_points)
endif()
