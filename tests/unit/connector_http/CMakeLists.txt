if(TARGET quorate_connector_http)
    quorate_test(connector_http_test
        SOURCES request_test.cpp response_link_test.cpp
        DEPS quorate_connector_http)
endif()
