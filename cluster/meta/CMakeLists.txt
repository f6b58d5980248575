target_sources(cluster_control PRIVATE
    meta_anew.cpp meta_command.cpp meta_groups.cpp meta_invariants.cpp meta_nodes.cpp
    meta_records.cpp meta_state.cpp meta_users.cpp queue_table.cpp staging.cpp user_table.cpp
    line_note.cpp tenant_changes.cpp user_tombstones.cpp broker_records.cpp definition_kinds.cpp
    revisions.cpp tenant_table.cpp)
