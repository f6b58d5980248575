# Virtual time and simulated wires, for every layer of the simulator.
target_sources(cluster_sim_1 PRIVATE campaign.cpp last_words.cpp wires.cpp)
