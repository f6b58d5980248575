quorate_fuzzer(sparkplug_payload_fuzz SOURCES sparkplug_payload_fuzz.cpp
    DEPS quorate_sparkplug_payload quorate_mqtt)
