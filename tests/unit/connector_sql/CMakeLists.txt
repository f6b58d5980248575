if(QUORATE_SQL)
    quorate_test(connector_sql_test SOURCES sql_sink_test.cpp sql_test.cpp DEPS quorate_connector_sink)
endif()
