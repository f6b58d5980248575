quorate_test(inspect_test
    SOURCES client_history_test.cpp log_watches_test.cpp node_report_test.cpp trace_hub_test.cpp
            queue_page_test.cpp
            trace_join_test.cpp
    DEPS quorate_server quorate_wire)
quorate_test(history_reads_test SOURCES history_reads_test.cpp DEPS quorate_worker)
quorate_test(connector_browser_test
    SOURCES connector_browser_test.cpp
    DEPS quorate_inspect quorate_wire quorate_yaml)
