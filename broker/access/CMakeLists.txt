quorate_library(quorate_access
    SOURCES access_rules.cpp ban_line.cpp ban_list.cpp client_id_rule.cpp filter_sets.cpp
            rule_warnings.cpp rules_go_auth.cpp rules_mosquitto.cpp rules_yaml.cpp topic_pattern.cpp will_author.cpp
            words.cpp
    DEPS quorate_base quorate_mqtt quorate_address_range
    PRIVATE_DEPS quorate_config quorate_yaml fmt::fmt)
