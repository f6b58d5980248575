# The codec alone: the library that it belongs to would bring in the whole front end.
quorate_fuzzer(connector_record_fuzz
    SOURCES connector_record_fuzz.cpp "${PROJECT_SOURCE_DIR}/broker/connector/runtime/record.cpp"
    DEPS quorate_base)
