# Birth certificates in a shard, through the crashes of the disk layer. It links the state machine
# with its mutants, which sanitizer builds do not compile.
if(NOT TARGET quorate_rules_mutants)
    return()
endif()
quorate_test(certificate_simulation_test
             SOURCES certificate_simulation_test.cpp
             DEPS quorate_disk_sim quorate_rules_mutants fmt::fmt)
