if(QUORATE_SQL)
    quorate_fuzzer(sql_fuzz SOURCES sql_fuzz.cpp DEPS quorate_connector_sql)
endif()
