set(sources bootstrap.cpp bootstrap_messages.cpp bootstrap_proposals.cpp catch_up.cpp
            fitness.cpp group_keeper.cpp group_reconciler.cpp liveness.cpp placement.cpp planner.cpp
            spread.cpp)
set(libraries quorate_base quorate_lease quorate_meta quorate_raft quorate_topics)
quorate_library(quorate_control SOURCES ${sources} DEPS ${libraries})

# For tests: the same code with known mistakes to switch on. See mutants.h.
if(QUORATE_TESTS)
    quorate_library(quorate_control_mutants SOURCES ${sources} DEPS ${libraries})
    target_compile_definitions(quorate_control_mutants PUBLIC QUORATE_CONTROL_MUTANTS=1)
endif()
