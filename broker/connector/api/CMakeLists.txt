quorate_library(quorate_connector_api
    SOURCES dead_letter.cpp interrupt.cpp secrets.cpp
    DEPS quorate_base quorate_mqtt)
