if(TARGET quorate_connector_kafka)
    quorate_test(connector_kafka_test
        SOURCES producer_test.cpp record_test.cpp
        DEPS quorate_connector_kafka)
endif()
