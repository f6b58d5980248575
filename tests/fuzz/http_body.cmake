if(TARGET quorate_connector_http)
    quorate_fuzzer(http_body_fuzz SOURCES http_body_fuzz.cpp DEPS quorate_connector_http)
endif()
