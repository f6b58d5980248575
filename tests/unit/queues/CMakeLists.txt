quorate_test(queues_test
    SOURCES queue_rules_test.cpp
    DEPS quorate_queues)
