quorate_library(quorate_connector_api
    SOURCES dead_letter.cpp dialer.cpp interrupt.cpp listing.cpp secrets.cpp
    DEPS quorate_base quorate_mqtt quorate_pem)
