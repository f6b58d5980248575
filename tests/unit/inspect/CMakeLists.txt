target_sources(admin_test_1 PRIVATE
    client_history_test.cpp connector_browser_test.cpp history_reads_test.cpp node_report_test.cpp
    queue_page_test.cpp trace_hub_test.cpp trace_join_test.cpp)
target_sources(admin_test_2 PRIVATE log_watches_test.cpp)
