quorate_test(log_metrics_test
    SOURCES limit_log_test.cpp log_test.cpp metrics_test.cpp
    DEPS quorate_base nlohmann_json::nlohmann_json)
quorate_test(base_test
    SOURCES bytes_test.cpp fair_queue_test.cpp left_right_test.cpp mailbox_test.cpp queue_pacer_test.cpp text_test.cpp
            base64_test.cpp compact_test.cpp encodings_test.cpp inline_runner_test.cpp payload_pool_test.cpp text_file_test.cpp values_test.cpp
    DEPS quorate_base)
