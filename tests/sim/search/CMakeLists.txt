# Every state of a small Raft group.
set(sources flight.cpp member.cpp raft_search.cpp scope.cpp world.cpp world_checks.cpp
            ../message_text.cpp)
quorate_library(quorate_raft_search SOURCES ${sources} DEPS quorate_raft PRIVATE_DEPS fmt::fmt)
quorate_executable(quorate-raft-search SOURCES search_main.cpp
                   DEPS quorate_raft_search CLI11::CLI11 fmt::fmt)
quorate_test(raft_search_test SOURCES raft_search_test.cpp DEPS quorate_raft_search fmt::fmt)
# The same with a core that has known bugs.
quorate_library(quorate_raft_search_mutants SOURCES ${sources}
                DEPS quorate_raft_mutants PRIVATE_DEPS fmt::fmt)
quorate_test(raft_search_mutants_test SOURCES raft_search_mutants_test.cpp
             DEPS quorate_raft_search_mutants fmt::fmt)
