quorate_library(quorate_content
    SOURCES content_rules.cpp content_text.cpp json_schema.cpp named_file.cpp payload_checks.cpp
            sparkplug_check.cpp
    DEPS quorate_base quorate_mqtt
    PRIVATE_DEPS quorate_config quorate_sparkplug quorate_yaml PkgConfig::REGEX protobuf::libprotobuf fmt::fmt
                 nlohmann_json::nlohmann_json valijson)
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
    # GCC 12 sees an overlap in valijson's "[" + std::to_string(n) (its bug 105329).
    set_source_files_properties(json_schema.cpp PROPERTIES COMPILE_OPTIONS -Wno-restrict)
endif()
