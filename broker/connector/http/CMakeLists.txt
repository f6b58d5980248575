option(QUORATE_HTTP_CONNECTOR "Build the HTTP and InfluxDB connector (libcurl)" ON)
# OAuth needs these for Kafka too.
target_sources(connector_sinks PRIVATE http_sender.cpp proxy.cpp)
if(NOT QUORATE_HTTP_CONNECTOR)
    return()
endif()
target_sources(connector_sinks PRIVATE
    body_template.cpp http.cpp http_settings.cpp http_sink.cpp influx_answer.cpp
    json_record.cpp line_protocol.cpp line_sieve.cpp request_encoder.cpp response_link.cpp
    status_rules.cpp)
