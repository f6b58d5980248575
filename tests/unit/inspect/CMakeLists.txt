quorate_test(inspect_test
    SOURCES node_report_test.cpp trace_hub_test.cpp
    DEPS quorate_server quorate_wire)
