target_sources(tools_test_1 PRIVATE
    admin_client_test.cpp certificates_test.cpp checks_test.cpp command_line_test.cpp
    contexts_test.cpp flow_test.cpp history_test.cpp output_test.cpp settings_test.cpp
    desired_state_test.cpp upgrade_checks_test.cpp waiting_test.cpp)
