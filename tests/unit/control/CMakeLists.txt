target_sources(rules_test_1 PRIVATE
    bootstrap_test.cpp bootstrap_world.cpp control_model.cpp control_model_settle.cpp
    control_model_test.cpp fitness_test.cpp liveness_test.cpp placement_test.cpp
    replacement_test.cpp spread_test.cpp)
target_sources(rules_test_2 PRIVATE bootstrap_sim_test.cpp control_script_test.cpp safety_test.cpp)
target_compile_definitions(rules_test_settings INTERFACE
    CONTROL_SCRIPTS="tests/unit/control/scripts")
