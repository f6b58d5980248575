if(NOT QUORATE_POSTGRES)
    target_sources(connector_sinks PRIVATE cursor.cpp)  # for tests/sim/sinks; it needs no libpq
    return()
endif()
target_link_libraries(broker_dependencies INTERFACE PkgConfig::LIBPQ)
target_sources(connector_sinks PRIVATE
    catalog.cpp connection.cpp copy_row.cpp cursor.cpp dsn.cpp partitions.cpp postgres.cpp
    postgres_sink.cpp row_batch.cpp row_search.cpp scram_limit.cpp setup_check.cpp sql.cpp)
target_sources(connector_core PRIVATE socket_relay.cpp)
