if(NOT TARGET quorate_open62541)
    return()
endif()
quorate_batches(connector_opcua LEVEL 2 DEPS broker_dependencies quorate_open62541)
target_sources(connector_opcua PRIVATE
    address.cpp browser.cpp certificates.cpp client.cpp codec.cpp connection.cpp endpoint_choice.cpp
    gateway.cpp heartbeat.cpp message_guard.cpp opcua.cpp point_writer.cpp read_plan.cpp
    server_check.cpp server_settings.cpp subscription.cpp transport.cpp values.cpp)
