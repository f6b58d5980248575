option(QUORATE_HTTP_CONNECTOR "Build the HTTP and InfluxDB connector (libcurl)" ON)
if(NOT QUORATE_HTTP_CONNECTOR)
    return()
endif()
target_sources(connector_sinks PRIVATE
    body_template.cpp curl_client.cpp http.cpp http_settings.cpp http_sink.cpp json_record.cpp
    line_protocol.cpp request_encoder.cpp response_link.cpp status_rules.cpp)
