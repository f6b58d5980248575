quorate_library(quorate_mqtt
                SOURCES decoder.cpp decoder_connect.cpp decoder_subscribe.cpp encoder.cpp
                        encoder_publish.cpp event_format.cpp filter_trie.cpp message.cpp origin.cpp
                        properties.cpp
                        tables/text_table.cpp topic.cpp types.cpp utf8.cpp
                DEPS quorate_base)
