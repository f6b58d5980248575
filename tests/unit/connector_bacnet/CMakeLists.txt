if(NOT QUORATE_BACNET)
    return()
endif()
target_sources(connector_test_1 PRIVATE
    client_test.cpp codec_test.cpp definition_test.cpp device_reader_test.cpp)
