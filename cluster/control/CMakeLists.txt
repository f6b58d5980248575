target_sources(cluster_control PRIVATE
    bootstrap.cpp bootstrap_proposals.cpp catch_up.cpp fitness.cpp group_keeper.cpp
    group_reconciler.cpp liveness.cpp placement.cpp safety.cpp spread.cpp)
target_sources(cluster_runtime PRIVATE bootstrap_messages.cpp planner.cpp replacement.cpp)
