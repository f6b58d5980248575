quorate_library(quorate_stream
    SOURCES copy_link.cpp flat_run.cpp owner_gate.cpp publish_stream.cpp retained_survey.cpp
            shared_filter.cpp stream_acceptor.cpp
    DEPS quorate_base quorate_mqtt quorate_lease quorate_sessions quorate_shard)
