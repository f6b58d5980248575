# Its models run for minutes without optimization.
set(QUORATE_TEST_LEVEL 1)
quorate_test(control_test
    SOURCES bootstrap_sim_test.cpp bootstrap_test.cpp bootstrap_world.cpp control_model.cpp
            control_model_settle.cpp control_model_test.cpp control_script_test.cpp fitness_test.cpp
            liveness_test.cpp placement_test.cpp spread_test.cpp
    DEPS quorate_control_mutants)
target_compile_definitions(control_test
    PRIVATE CONTROL_SCRIPTS="${CMAKE_CURRENT_SOURCE_DIR}/scripts")
