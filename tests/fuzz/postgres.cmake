if(TARGET quorate_connector_postgres)
    quorate_fuzzer(postgres_fuzz SOURCES postgres_fuzz.cpp DEPS quorate_connector_postgres)
endif()
