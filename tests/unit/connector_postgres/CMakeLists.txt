if(TARGET quorate_connector_postgres)
    quorate_test(connector_postgres_test SOURCES postgres_test.cpp socket_relay_test.cpp
                 DEPS quorate_connector_postgres)
endif()
