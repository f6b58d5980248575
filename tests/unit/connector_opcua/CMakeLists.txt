if(TARGET quorate_opcua_core)
    quorate_test(connector_opcua_test SOURCES gateway_test.cpp values_test.cpp
                 DEPS quorate_opcua_core)
endif()
