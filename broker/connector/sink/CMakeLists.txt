quorate_library(quorate_connector_sink
    SOURCES inquiry.cpp pending_letters.cpp sink.cpp sink_pump.cpp
    DEPS quorate_connector_definition)
