quorate_test(admin_test
    SOURCES admin_access_test.cpp connector_views_test.cpp http_endpoint_test.cpp
            clients_test.cpp
            metrics_text_test.cpp node_asker_test.cpp
            rules_impact_test.cpp services_test.cpp status_page_test.cpp topic_tree_test.cpp
            history_test.cpp overview_test.cpp
            spread_groups_test.cpp topic_search_test.cpp retained_sweep_test.cpp
            recorded_test.cpp
    DEPS quorate_admin quorate_tracing quorate_wire)
