target_sources(proto_test_2 PRIVATE
    connect_test.cpp control_characters_test.cpp encoder_test.cpp event_format_test.cpp
    filter_tree_test.cpp flow_test.cpp frame_test.cpp message_test.cpp properties_test.cpp
    round_trip_test.cpp subscribe_test.cpp tables_test.cpp text_table_test.cpp topic_test.cpp
    types_test.cpp utf8_test.cpp)
target_sources(proto_test_1 PRIVATE prefix_index_test.cpp publish_test.cpp)
