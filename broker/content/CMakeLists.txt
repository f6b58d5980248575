target_sources(broker_security PRIVATE content_text.cpp named_file.cpp)
target_sources(broker_http PRIVATE json_schema.cpp sparkplug_check.cpp)
target_sources(broker_net PRIVATE content_rules.cpp)
target_sources(broker_auth PRIVATE payload_checks.cpp)
