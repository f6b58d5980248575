target_sources(admin_test_1 PRIVATE
    admin_access_test.cpp clients_test.cpp connector_views_test.cpp history_test.cpp
    http_endpoint_test.cpp node_asker_test.cpp overview_test.cpp recorded_test.cpp
    retained_sweep_test.cpp rules_impact_test.cpp services_test.cpp spread_groups_test.cpp
    status_page_test.cpp topic_search_test.cpp topic_tree_test.cpp)
target_sources(admin_test_2 PRIVATE waiting_problems_test.cpp
    backlog_test.cpp metrics_text_test.cpp rebalance_plan_test.cpp
    requests_test.cpp shard_walk_test.cpp)
