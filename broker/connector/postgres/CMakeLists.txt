option(QUORATE_POSTGRES "Build the PostgreSQL connector (needs libpq)" ON)
if(QUORATE_POSTGRES)
    pkg_check_modules(LIBPQ REQUIRED IMPORTED_TARGET libpq)
    quorate_library(quorate_connector_postgres
        SOURCES catalog.cpp connection.cpp copy_row.cpp cursor.cpp dsn.cpp postgres.cpp sql.cpp
        DEPS quorate_connector_sink
        PRIVATE_DEPS PkgConfig::LIBPQ fmt::fmt)
endif()
