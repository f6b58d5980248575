quorate_fuzzer(mqttsn_codec_fuzz SOURCES mqttsn_codec_fuzz.cpp DEPS quorate_mqttsn_translator)
quorate_fuzzer(mqttsn_translator_fuzz SOURCES mqttsn_translator_fuzz.cpp ../unit/mqttsn/rig.cpp
               DEPS quorate_channel quorate_mqttsn_translator)
