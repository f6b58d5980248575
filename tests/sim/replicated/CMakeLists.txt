# A shard on several replicas, with its clients behind front-ends, in virtual time.
target_sources(cluster_sim_1 PRIVATE
    checkers.cpp counters.cpp disk.cpp faults.cpp front.cpp lane_sender.cpp leases/table_keeper.cpp
    machine.cpp placement.cpp plan.cpp replica.cpp runs/campaign.cpp runs/shrink.cpp simulation.cpp
    stage.cpp)
target_sources(cluster_sim_2 PRIVATE
    faulty_state.cpp leases/table_reader.cpp state_checker.cpp state_faults.cpp)
target_sources(simulation_test_2 PRIVATE replicated_simulation_test.cpp state_loss_test.cpp)
