quorate_library(quorate_connector_template
    SOURCES condition.cpp json_document.cpp sparkplug_decoder.cpp template.cpp value_readers.cpp
    DEPS quorate_connector_api
    PRIVATE_DEPS quorate_sparkplug_payload fmt::fmt nlohmann_json::nlohmann_json)
