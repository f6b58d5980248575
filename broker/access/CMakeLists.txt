target_sources(broker_security PRIVATE
    ban_line.cpp ban_list.cpp client_id_rule.cpp lifted_denies.cpp rights_change.cpp
    rule_warnings.cpp rules_go_auth.cpp
    rules_mosquitto.cpp rules_yaml.cpp will_author.cpp words.cpp)
target_sources(broker_net PRIVATE filter_sets.cpp topic_pattern.cpp)
target_sources(broker_edge PRIVATE access_rules.cpp)
target_sources(broker_auth PRIVATE client_rules.cpp)
