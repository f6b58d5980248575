quorate_library(quorate_history
    SOURCES history_cursor.cpp history_directory.cpp history_filter.cpp history_position.cpp
            history_properties.cpp
    DEPS quorate_base quorate_mqtt
    PRIVATE_DEPS quorate_config fmt::fmt)
