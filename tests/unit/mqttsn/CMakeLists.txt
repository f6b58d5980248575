quorate_test(mqttsn_test
             SOURCES codec_test.cpp rig.cpp simulation_test.cpp translator_test.cpp
             DEPS quorate_channel quorate_mqttsn_translator)
