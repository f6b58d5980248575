target_sources(broker_net PRIVATE queue_rules.cpp)
target_sources(broker_security PRIVATE queue_rules_text.cpp)
