quorate_library(quorate_meta
    SOURCES meta_anew.cpp meta_command.cpp meta_groups.cpp meta_nodes.cpp meta_records.cpp meta_state.cpp meta_users.cpp
    DEPS quorate_base quorate_raft quorate_storage quorate_topics
    PRIVATE_DEPS fmt::fmt)
