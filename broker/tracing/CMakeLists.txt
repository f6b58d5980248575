quorate_library(quorate_tracing
    SOURCES span_exporter.cpp topic_tail.cpp trace_context.cpp trace_hub.cpp trace_join.cpp
    DEPS quorate_hook quorate_net quorate_mqtt quorate_base
    PRIVATE_DEPS quorate_sparkplug_payload quorate_wire fmt::fmt)
