if(NOT QUORATE_POSTGRES)
    return()
endif()
target_sources(connector_test_1 PRIVATE postgres_test.cpp socket_relay_test.cpp)
