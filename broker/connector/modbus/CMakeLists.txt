option(QUORATE_MODBUS "Build the Modbus TCP connector" ON)
if(NOT QUORATE_MODBUS)
    return()
endif()
# Without gateway.cpp and writer.cpp, which the simulator compiles with mutants.
quorate_library(quorate_modbus_points
    SOURCES outlet.cpp payloads.cpp point.cpp poller.cpp read_cycle.cpp schedule.cpp
            transactions.cpp unit_reader.cpp
    DEPS quorate_connector_definition
    PRIVATE_DEPS fmt::fmt nlohmann_json::nlohmann_json)
quorate_library(quorate_connector_modbus
    SOURCES connection.cpp device.cpp device_check.cpp device_settings.cpp gateway.cpp modbus.cpp
            writer.cpp
    DEPS quorate_modbus_points
    PRIVATE_DEPS fmt::fmt)
