option(QUORATE_MODBUS "Build the Modbus TCP connector" ON)
if(NOT QUORATE_MODBUS)
    return()
endif()
target_sources(connector_gateways PRIVATE
    connection.cpp device.cpp device_check.cpp device_settings.cpp gateway.cpp modbus.cpp point.cpp
    poller.cpp read_cycle.cpp schedule.cpp transactions.cpp unit_reader.cpp unit_writer.cpp)
