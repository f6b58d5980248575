quorate_test(config_test
    SOURCES address_test.cpp command_line_test.cpp connectors_test.cpp option_list_test.cpp paths_test.cpp
            reload_test.cpp udp_options_test.cpp units_test.cpp wrong_values_test.cpp yaml_document_test.cpp yaml_loader_test.cpp
    DEPS quorate_config)
target_compile_definitions(config_test PRIVATE
    QUORATE_REFERENCE_PAGE="${PROJECT_SOURCE_DIR}/docs/reference/options.md")
quorate_test(mosquitto_conf_test SOURCES mosquitto_conf_test.cpp DEPS quorate_config)
target_compile_definitions(mosquitto_conf_test PRIVATE
    QUORATE_MOSQUITTO_PAGE="${PROJECT_SOURCE_DIR}/docs/mosquitto-conf.md")
