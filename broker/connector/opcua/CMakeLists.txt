if(NOT TARGET quorate_open62541)
    return()
endif()
# What needs no open62541.
quorate_library(quorate_opcua_core
    SOURCES address.cpp browser.cpp endpoint_choice.cpp gateway.cpp heartbeat.cpp message_guard.cpp
            point_writer.cpp read_plan.cpp server_settings.cpp subscription.cpp values.cpp
    DEPS quorate_connector_gateway
    PRIVATE_DEPS fmt::fmt)
quorate_library(quorate_connector_opcua
    SOURCES certificates.cpp client.cpp codec.cpp connection.cpp opcua.cpp server_check.cpp
            transport.cpp
    DEPS quorate_opcua_core
    PRIVATE_DEPS quorate_open62541 OpenSSL::Crypto fmt::fmt)
