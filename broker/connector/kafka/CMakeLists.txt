option(QUORATE_KAFKA "Build the Kafka connector (librdkafka)" ON)
if(QUORATE_KAFKA)
    pkg_check_modules(RDKAFKA REQUIRED IMPORTED_TARGET rdkafka>=2.0)
    quorate_library(quorate_connector_kafka
        SOURCES kafka.cpp kafka_producer.cpp kafka_record.cpp kafka_settings.cpp kafka_sink.cpp
        DEPS quorate_connector_sink
        PRIVATE_DEPS PkgConfig::RDKAFKA)
endif()
