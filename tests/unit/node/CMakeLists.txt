quorate_test(node_test
    SOURCES address_cache_test.cpp admission_test.cpp bootstrap_driver_test.cpp meta_runner_test.cpp node_control_test.cpp
            node_file_test.cpp node_world.cpp
    DEPS quorate_node quorate_link_testing)
