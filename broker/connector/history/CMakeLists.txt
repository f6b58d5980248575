quorate_library(quorate_connector_history
    SOURCES history.cpp
    DEPS quorate_connector_definition
    PRIVATE_DEPS quorate_config fmt::fmt)
