target_sources(rules_test_1 PRIVATE
    flow_rules_test.cpp holds_test.cpp lease_rules_test.cpp network.cpp owner_node.cpp
    publish_rules_test.cpp selector_rules_test.cpp session_rules_test.cpp spread_cluster.cpp
    spread_rules_test.cpp survey_rules_test.cpp witness_rules_test.cpp)
target_sources(rules_test_2 PRIVATE
    group_random_test.cpp page_rules_test.cpp route_rules_test.cpp will_rules_test.cpp)
