quorate_library(quorate_mosquitto_db
    SOURCES mosquitto_db.cpp
    DEPS quorate_base quorate_mqtt
    PRIVATE_DEPS fmt::fmt)
quorate_library(quorate_import
    SOURCES import_limits.cpp import_mosquitto.cpp import_plan.cpp
    DEPS quorate_config quorate_runtime
    PRIVATE_DEPS quorate_mosquitto_db quorate_queues quorate_security fmt::fmt)
