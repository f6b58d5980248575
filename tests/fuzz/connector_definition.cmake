quorate_fuzzer(connector_template_fuzz SOURCES connector_template_fuzz.cpp
    DEPS quorate_connector_template)
quorate_fuzzer(connector_condition_fuzz SOURCES connector_condition_fuzz.cpp
    DEPS quorate_connector_template)
quorate_fuzzer(connector_definition_fuzz SOURCES connector_definition_fuzz.cpp
    DEPS quorate_connector_kinds)
quorate_fuzzer(connector_values_fuzz SOURCES connector_values_fuzz.cpp
    DEPS quorate_connector_template)
