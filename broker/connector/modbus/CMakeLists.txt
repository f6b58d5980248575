option(QUORATE_MODBUS "Build the Modbus TCP connector" ON)
if(NOT QUORATE_MODBUS)
    return()
endif()
# Without what needs the writer, which the simulator compiles with mutants.
quorate_library(quorate_modbus_points
    SOURCES point.cpp poller.cpp read_cycle.cpp schedule.cpp transactions.cpp unit_reader.cpp
    DEPS quorate_gateway_points
    PRIVATE_DEPS fmt::fmt)
quorate_library(quorate_connector_modbus
    SOURCES connection.cpp device.cpp device_check.cpp device_settings.cpp gateway.cpp modbus.cpp
            unit_writer.cpp
    DEPS quorate_modbus_points quorate_connector_gateway
    PRIVATE_DEPS fmt::fmt)
