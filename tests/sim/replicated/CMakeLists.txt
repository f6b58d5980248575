# A shard on several replicas, with its clients behind front-ends, in virtual time.
set(sources checkers.cpp counters.cpp disk.cpp faults.cpp front.cpp lane_sender.cpp machine.cpp placement.cpp
            plan.cpp replica.cpp simulation.cpp stage.cpp leases/table_keeper.cpp
            leases/table_reader.cpp runs/campaign.cpp runs/shrink.cpp)
quorate_library(quorate_replicated_sim SOURCES ${sources}
                DEPS quorate_shard_sim quorate_sim_kernel quorate_lease quorate_stream
                PRIVATE_DEPS quorate_runtime quorate_sim_commit fmt::fmt)
quorate_test(replicated_simulation_test SOURCES replicated_simulation_test.cpp
             DEPS quorate_replicated_sim fmt::fmt)
