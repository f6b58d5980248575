quorate_library(quorate_connector_definition
    SOURCES canonical_text.cpp definition.cpp element.cpp loop_graph.cpp newer_keys.cpp reading.cpp
            section.cpp
    DEPS quorate_connector_api quorate_connector_template
    PRIVATE_DEPS quorate_config quorate_yaml fmt::fmt)
