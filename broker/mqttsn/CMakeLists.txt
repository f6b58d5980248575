# The pure part, which the fuzz targets link.
quorate_library(quorate_mqttsn_translator
    SOURCES codec.cpp completed_requests.cpp handshake.cpp ignore_watch.cpp inbound.cpp link.cpp
            notes.cpp outbound.cpp settings.cpp sleeper_table.cpp topic_table.cpp translator.cpp
            will_updates.cpp
    DEPS quorate_base quorate_mqtt)
quorate_library(quorate_mqttsn
    SOURCES gateway.cpp kept_associations.cpp peer_transport.cpp qos_minus_one.cpp
    DEPS quorate_dtls quorate_frontend quorate_mqttsn_translator quorate_udp)
