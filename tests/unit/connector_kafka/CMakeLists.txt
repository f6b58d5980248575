if(TARGET quorate_connector_kafka)
    quorate_test(connector_kafka_test SOURCES record_test.cpp DEPS quorate_connector_kafka)
endif()
