target_sources(net_test_2 PRIVATE
    codec_test.cpp ignoring_test.cpp kept_associations_test.cpp knowledge_test.cpp rig.cpp
    simulation_test.cpp translator_test.cpp)
