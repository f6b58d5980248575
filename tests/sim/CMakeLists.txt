# The simulator. The disk layer runs log, groups and a state machine through crashes in one thread,
# the shard layer the real shard with its clients; quorate_faulty_files is a RocksDB file system that
# loses what was not synced.
set(commit_source "${CMAKE_CURRENT_BINARY_DIR}/commit.cpp")
add_custom_target(quorate_sim_commit_source BYPRODUCTS "${commit_source}"
                  COMMAND "${CMAKE_COMMAND}" "-DROOT=${PROJECT_SOURCE_DIR}" "-DOUT=${commit_source}"
                          -P "${CMAKE_CURRENT_SOURCE_DIR}/commit.cmake")
quorate_library(quorate_sim_commit SOURCES "${commit_source}")
add_dependencies(quorate_sim_commit quorate_sim_commit_source)
quorate_library(quorate_faulty_files SOURCES faulty_file_system.cpp DEPS quorate_storage)

quorate_batches(cluster_sim_1 cluster_sim_2 LEVEL 2 DEPS quorate_cluster quorate_sim_commit)
quorate_library(quorate_cluster_sim DEPS cluster_sim_1 cluster_sim_2)
# The broker with whole/edge/event_loop.cpp as its event loop.
quorate_batches(whole_sim_1 whole_sim_2 LEVEL 2 DEPS broker_dependencies quorate_cluster_sim)
quorate_library(quorate_whole_sim DEPS ${QUORATE_BROKER_BATCHES} whole_sim_1 whole_sim_2)

quorate_executable(quorate-sim SOURCES sim_main.cpp DEPS quorate_whole_sim)
quorate_executable(quorate-volatile SOURCES volatile_server.cpp wrong_clock.cpp
    DEPS quorate_broker quorate_faulty_files)
quorate_optimize(1 quorate_faulty_files quorate-sim quorate-volatile)

quorate_test(simulation_test BATCHES 2 LEVEL 1 DEPS quorate_cluster_sim)
quorate_test(connector_simulation_test BATCHES 1 LEVEL 1 DEPS quorate_broker quorate_cluster_sim)
quorate_test(whole_simulation_test BATCHES 1 LEVEL 1 DEPS quorate_whole_sim)
# A program of its own, because it replaces the C library's clocks.
quorate_test(wrong_clock_test BATCHES 1 DEPS quorate_proto)
target_sources(wrong_clock_test_1 PRIVATE wrong_clock.cpp wrong_clock_test.cpp)

target_sources(cluster_sim_1 PRIVATE
    disk_simulation.cpp message_text.cpp shard_subject.cpp shard_world.cpp shard_world_checks.cpp)
target_sources(simulation_test_1 PRIVATE disk_simulation_test.cpp shard_simulation_test.cpp)
foreach(folder kernel raft search replicated bacnet bridge certificates connector_state crashes
               events modbus whole sinks dead_letters sleepers republish history)
    add_subdirectory(${folder})
endforeach()
