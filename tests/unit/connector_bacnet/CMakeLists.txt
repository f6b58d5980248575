if(TARGET quorate_connector_bacnet)
    quorate_test(connector_bacnet_test
        SOURCES client_test.cpp codec_test.cpp definition_test.cpp device_reader_test.cpp
        DEPS quorate_connector_bacnet)
endif()
