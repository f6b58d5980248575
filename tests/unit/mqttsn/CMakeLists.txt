quorate_test(mqttsn_test
             SOURCES codec_test.cpp ignoring_test.cpp kept_associations_test.cpp knowledge_test.cpp
                     rig.cpp simulation_test.cpp translator_test.cpp
                     "${PROJECT_SOURCE_DIR}/broker/mqttsn/kept_associations.cpp"
             DEPS quorate_channel quorate_mqttsn_translator)
