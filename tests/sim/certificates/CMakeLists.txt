# Birth certificates in a shard, through the crashes of the disk layer.
quorate_test(certificate_simulation_test
             SOURCES certificate_simulation_test.cpp
             DEPS quorate_disk_sim quorate_rules_mutants fmt::fmt)
