option(QUORATE_MODBUS "Build the Modbus TCP connector, which needs libmodbus" ON)
if(NOT QUORATE_MODBUS)
    return()
endif()
pkg_check_modules(MODBUS IMPORTED_TARGET libmodbus>=3.1.6)
if(NOT MODBUS_FOUND)
    message(FATAL_ERROR "libmodbus 3.1.6 or later was not found. "
                        "Install libmodbus-dev, or configure with -DQUORATE_MODBUS=OFF.")
endif()
# Without gateway.cpp and writer.cpp, which the simulator compiles with mutants.
quorate_library(quorate_modbus_points
    SOURCES outlet.cpp payloads.cpp point.cpp poller.cpp read_cycle.cpp
    DEPS quorate_connector_definition
    PRIVATE_DEPS fmt::fmt nlohmann_json::nlohmann_json)
quorate_library(quorate_connector_modbus
    SOURCES device.cpp device_settings.cpp gateway.cpp modbus.cpp writer.cpp
    DEPS quorate_modbus_points
    PRIVATE_DEPS fmt::fmt PkgConfig::MODBUS)
