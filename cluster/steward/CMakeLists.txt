quorate_library(quorate_steward
    SOURCES founding_wait.cpp group_steward.cpp lease_items.cpp table_lease.cpp
    DEPS quorate_control quorate_group quorate_lease quorate_meta quorate_base)
