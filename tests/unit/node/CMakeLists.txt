target_sources(group_test_1 PRIVATE
    address_cache_test.cpp admission_test.cpp level_gate_test.cpp meta_runner_test.cpp
    node_world.cpp)
target_sources(group_test_2 PRIVATE
    bootstrap_driver_test.cpp node_control_test.cpp node_file_test.cpp)
