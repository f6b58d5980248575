quorate_library(quorate_queues
    SOURCES queue_rules.cpp queue_rules_text.cpp
    DEPS quorate_base
    PRIVATE_DEPS quorate_config quorate_mqtt quorate_yaml fmt::fmt)
