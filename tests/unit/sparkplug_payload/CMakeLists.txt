quorate_test(sparkplug_payload_test
    SOURCES payload_test.cpp
    DEPS quorate_sparkplug_payload)
