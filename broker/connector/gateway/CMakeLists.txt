# Without what needs the writer, which the simulator compiles with mutants.
quorate_library(quorate_gateway_points
    SOURCES clock.cpp keys.cpp outlet.cpp payloads.cpp point_check.cpp point_value.cpp readings.cpp
    DEPS quorate_connector_definition
    PRIVATE_DEPS fmt::fmt nlohmann_json::nlohmann_json)
quorate_library(quorate_connector_gateway
    SOURCES attachment.cpp writer.cpp
    DEPS quorate_gateway_points
    PRIVATE_DEPS fmt::fmt)
