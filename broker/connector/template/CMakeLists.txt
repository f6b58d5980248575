target_sources(connector_core PRIVATE
    condition.cpp json_document.cpp sparkplug_decoder.cpp template.cpp value_readers.cpp)
