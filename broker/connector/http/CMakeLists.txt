option(QUORATE_HTTP_CONNECTOR "Build the HTTP and InfluxDB connector (libcurl)" ON)
if(QUORATE_HTTP_CONNECTOR)
    quorate_library(quorate_connector_http
        SOURCES body_template.cpp curl_client.cpp http.cpp http_settings.cpp http_sink.cpp
                json_record.cpp line_protocol.cpp request_encoder.cpp response_link.cpp
                status_rules.cpp
        DEPS quorate_connector_sink
        PRIVATE_DEPS PkgConfig::CURL fmt::fmt)
endif()
