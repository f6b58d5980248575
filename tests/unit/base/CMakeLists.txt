target_sources(proto_test_1 PRIVATE
    base64_test.cpp bytes_test.cpp compact_test.cpp encodings_test.cpp fair_queue_test.cpp
    inline_runner_test.cpp left_right_test.cpp limit_log_test.cpp log_test.cpp mailbox_test.cpp
    metrics_test.cpp payload_pool_test.cpp queue_pacer_test.cpp text_file_test.cpp text_test.cpp
    addresses_test.cpp periodic_thread_test.cpp url_text_test.cpp values_test.cpp)
