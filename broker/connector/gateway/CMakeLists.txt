target_sources(connector_gateways PRIVATE
    attachment.cpp clock.cpp keys.cpp outlet.cpp payloads.cpp point_check.cpp point_value.cpp
    readings.cpp writer.cpp)
