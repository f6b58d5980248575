# Birth certificates in a shard, through the crashes of the disk layer.
target_sources(simulation_test_2 PRIVATE certificate_simulation_test.cpp)
