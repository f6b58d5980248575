if(TARGET quorate_connector_bacnet)
    quorate_fuzzer(bacnet_answer_fuzz SOURCES bacnet_answer_fuzz.cpp DEPS quorate_bacnet_codec)
endif()
