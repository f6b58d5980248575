target_sources(proto_test_1 PRIVATE payload_test.cpp)
