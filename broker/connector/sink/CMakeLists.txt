quorate_library(quorate_connector_sink
    SOURCES inquiry.cpp pending_letters.cpp record_maker.cpp sink.cpp sink_pump.cpp
    DEPS quorate_connector_definition quorate_connector_sql)
