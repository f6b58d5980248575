quorate_library(quorate_connector_republish
    SOURCES output_maker.cpp republish.cpp rule_pump.cpp
    DEPS quorate_connector_sink
    PRIVATE_DEPS fmt::fmt)
