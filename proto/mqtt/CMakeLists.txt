target_sources(proto_core PRIVATE
    decoder.cpp decoder_connect.cpp decoder_subscribe.cpp encoder.cpp encoder_publish.cpp
    envelope.cpp event_format.cpp filter_trie.cpp message.cpp mount.cpp origin.cpp properties.cpp
    prefix_index.cpp tables/text_table.cpp tenant_record.cpp topic.cpp types.cpp utf8.cpp)
