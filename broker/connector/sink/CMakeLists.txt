target_sources(connector_core PRIVATE
    inquiry.cpp pending_letters.cpp record_maker.cpp sink.cpp sink_pump.cpp)
