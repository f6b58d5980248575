target_sources(broker_security PRIVATE
    import_limits.cpp import_mosquitto.cpp import_plan.cpp mosquitto_db.cpp)
