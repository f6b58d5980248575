if(TARGET quorate_opcua_core)
    quorate_fuzzer(opcua_address_fuzz SOURCES opcua_address_fuzz.cpp DEPS quorate_opcua_core)
endif()
