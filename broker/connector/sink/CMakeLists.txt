quorate_library(quorate_connector_sink
    SOURCES sink.cpp sink_pump.cpp
    DEPS quorate_connector_definition)
