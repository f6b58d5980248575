target_sources(connector_test_1 PRIVATE
    condition_test.cpp definition_test.cpp loop_graph_test.cpp sparkplug_decoder_test.cpp
    template_test.cpp value_readers_test.cpp)
