quorate_test(connector_definition_test
    SOURCES condition_test.cpp definition_test.cpp loop_graph_test.cpp sparkplug_decoder_test.cpp
            template_test.cpp value_readers_test.cpp
    DEPS quorate_connector_definition)
