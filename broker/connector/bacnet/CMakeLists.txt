option(QUORATE_BACNET "Build the BACnet/IP connector" ON)
if(NOT QUORATE_BACNET)
    return()
endif()
quorate_library(quorate_bacnet_codec
    SOURCES frames.cpp names.cpp tags.cpp values.cpp
    DEPS quorate_gateway_points
    PRIVATE_DEPS fmt::fmt)
quorate_library(quorate_connector_bacnet
    SOURCES bacnet.cpp browser.cpp client.cpp device_check.cpp device_reader.cpp gateway.cpp
            invoke_ids.cpp poller.cpp resolver.cpp site.cpp udp_link.cpp
    DEPS quorate_bacnet_codec quorate_connector_gateway
    PRIVATE_DEPS fmt::fmt)
