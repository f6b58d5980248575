option(QUORATE_SQL "Build the key sql of connectors (needs SQLite)" ON)
# Declared in every build, so that CI compiles it.
quorate_library(quorate_connector_sql_absent SOURCES sql_absent.cpp DEPS quorate_connector_template)
if(QUORATE_SQL)
    pkg_check_modules(SQLITE REQUIRED IMPORTED_TARGET sqlite3>=3.40)
    quorate_library(quorate_connector_sql
        SOURCES budget.cpp call.cpp database.cpp json_functions.cpp json_input.cpp json_path.cpp
                library.cpp number_functions.cpp outline.cpp patterns.cpp sql_statement.cpp
                tables.cpp text_functions.cpp values.cpp
        DEPS quorate_connector_template
        PRIVATE_DEPS PkgConfig::SQLITE PkgConfig::REGEX fmt::fmt)
else()
    add_library(quorate_connector_sql ALIAS quorate_connector_sql_absent)
endif()
