option(QUORATE_BACNET "Build the BACnet/IP connector" ON)
if(NOT QUORATE_BACNET)
    return()
endif()
target_sources(connector_gateways PRIVATE
    bacnet.cpp browser.cpp client.cpp device_check.cpp device_reader.cpp frames.cpp gateway.cpp
    invoke_ids.cpp names.cpp poller.cpp resolver.cpp site.cpp tags.cpp udp_link.cpp values.cpp)
