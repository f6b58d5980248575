quorate_test(history_log_test
    SOURCES forward_test.cpp history_log_test.cpp requeue_test.cpp
    DEPS quorate_shard quorate_shard_testing)
