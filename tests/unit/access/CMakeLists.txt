target_sources(security_test_1 PRIVATE
    access_rules_test.cpp ban_list_test.cpp client_id_rule_test.cpp filter_sets_test.cpp
    go_auth_rules_test.cpp rights_change_test.cpp rules_text_test.cpp
    tenant_usage_test.cpp tenant_rules_test.cpp)
