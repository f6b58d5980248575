target_sources(connector_core PRIVATE output_maker.cpp republish.cpp rule_pump.cpp)
