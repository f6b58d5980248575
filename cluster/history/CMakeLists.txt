quorate_library(quorate_history_log
    SOURCES histories.cpp history_log.cpp history_records.cpp history_scan.cpp
    DEPS quorate_base quorate_mqtt quorate_storage quorate_topics)
