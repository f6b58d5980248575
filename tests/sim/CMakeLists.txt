# The simulator. The disk layer runs log, groups and a state machine through crashes in one thread,
# the shard layer the real shard with its clients; quorate_faulty_files is a RocksDB file system that
# loses what was not synced.
# The simulations spend their time in libraries, which keep the build's optimization level.
set(QUORATE_TEST_LEVEL 1)
set(commit_source "${CMAKE_CURRENT_BINARY_DIR}/commit.cpp")
add_custom_target(quorate_sim_commit_source BYPRODUCTS "${commit_source}"
                  COMMAND "${CMAKE_COMMAND}" "-DROOT=${PROJECT_SOURCE_DIR}" "-DOUT=${commit_source}"
                          -P "${CMAKE_CURRENT_SOURCE_DIR}/commit.cmake")
quorate_library(quorate_sim_commit SOURCES "${commit_source}")
add_dependencies(quorate_sim_commit quorate_sim_commit_source)
quorate_library(quorate_faulty_files SOURCES faulty_file_system.cpp
                DEPS quorate_base quorate_rocksdb)
quorate_library(quorate_disk_sim SOURCES disk_simulation.cpp
                DEPS quorate_group)
quorate_library(quorate_shard_sim
                SOURCES shard_subject.cpp shard_world.cpp shard_world_checks.cpp
                DEPS quorate_disk_sim quorate_shard)
add_subdirectory(kernel)
add_subdirectory(raft)
add_subdirectory(search)
add_subdirectory(replicated)
add_subdirectory(bacnet)
add_subdirectory(bridge)
add_subdirectory(certificates)
add_subdirectory(connector_state)
add_subdirectory(crashes)
add_subdirectory(events)
add_subdirectory(modbus)
add_subdirectory(whole)
add_subdirectory(sinks)
add_subdirectory(dead_letters)
add_subdirectory(sleepers)
add_subdirectory(republish)
add_subdirectory(history)
quorate_executable(quorate-sim SOURCES sim_main.cpp
                   DEPS quorate_whole_sim quorate_shard_sim quorate_raft_sim quorate_replicated_sim
                        quorate_sim_commit CLI11::CLI11 fmt::fmt)
quorate_executable(quorate-volatile SOURCES volatile_server.cpp wrong_clock.cpp
                   DEPS quorate_server quorate_faulty_files)
quorate_test(shard_simulation_test SOURCES shard_simulation_test.cpp DEPS quorate_shard_sim)
quorate_test(disk_simulation_test SOURCES disk_simulation_test.cpp DEPS quorate_disk_sim)
quorate_test(wrong_clock_test SOURCES wrong_clock_test.cpp wrong_clock.cpp DEPS quorate_base)

# See quorate_test: string concatenation, GCC bug 105651.
target_compile_options(quorate_shard_sim PRIVATE $<$<CXX_COMPILER_ID:GNU>:-Wno-restrict>)
