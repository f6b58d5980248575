option(QUORATE_POSTGRES "Build the PostgreSQL connector (needs libpq)" ON)
if(QUORATE_POSTGRES)
    pkg_check_modules(LIBPQ REQUIRED IMPORTED_TARGET libpq>=14)
    quorate_library(quorate_connector_postgres
        SOURCES catalog.cpp connection.cpp copy_row.cpp cursor.cpp dsn.cpp partitions.cpp postgres.cpp
                postgres_sink.cpp row_batch.cpp row_search.cpp setup_check.cpp socket_relay.cpp sql.cpp
        DEPS quorate_connector_sink
        PRIVATE_DEPS PkgConfig::LIBPQ fmt::fmt)
endif()
