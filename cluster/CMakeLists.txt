set(hot cluster_worker cluster_state cluster_routing cluster_raft cluster_link)
set(cold cluster_runtime cluster_control)
quorate_batches(${hot} LEVEL 3 DEPS quorate_storage quorate_wire absl::synchronization)
quorate_batches(${cold} LEVEL 1 DEPS quorate_storage quorate_wire)
quorate_inline_more(cluster_state)
quorate_profiled(${hot})
# Each codec has a private constant of this name. CMake makes it unique in a batch.
set_target_properties(${hot} ${cold} PROPERTIES UNITY_BUILD_UNIQUE_ID kVersion)
quorate_library(quorate_cluster DEPS ${hot} ${cold})

foreach(folder link raft lease topics sessions history meta control shard stream group node backup
               steward routes exchange port worker runtime)
    add_subdirectory(${folder})
endforeach()
