target_sources(state_test_1 PRIVATE dispatcher_test.cpp queue_test.cpp records_test.cpp)
target_sources(state_test_2 PRIVATE repeat_filter_test.cpp)
