target_sources(security_test_2 PRIVATE
    address_test.cpp command_line_test.cpp connectors_test.cpp mosquitto_conf_test.cpp
    option_list_test.cpp paths_test.cpp udp_options_test.cpp units_test.cpp wrong_values_test.cpp
    yaml_document_test.cpp yaml_loader_test.cpp)
target_sources(security_test_1 PRIVATE reload_test.cpp)
target_compile_definitions(security_test_settings INTERFACE
    QUORATE_REFERENCE_PAGE="docs/reference/options.md"
    QUORATE_MOSQUITTO_PAGE="docs/mosquitto-conf.md")
