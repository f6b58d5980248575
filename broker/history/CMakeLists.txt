target_sources(broker_frontend PRIVATE
    history_cursor.cpp history_directory.cpp history_filter.cpp history_position.cpp
    history_properties.cpp)
