target_sources(state_test_2 PRIVATE forward_test.cpp history_log_test.cpp requeue_test.cpp)
