quorate_library(quorate_routes
    SOURCES directory.cpp directory_table.cpp
    DEPS quorate_topics quorate_mqtt quorate_base)
