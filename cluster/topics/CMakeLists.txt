quorate_library(quorate_topics
    SOURCES destination.cpp group_parts.cpp retained_table.cpp replay.cpp route_records.cpp route_table.cpp
            selector.cpp state_key.cpp
    DEPS quorate_base quorate_mqtt quorate_storage)
