# A whole cluster with its clients in one thread and virtual time.
target_sources(whole_sim_1 PRIVATE
    backlog/events.cpp backlog/mistakes.cpp backlog/workload.cpp changes.cpp checkers/account.cpp
    checkers/backlog.cpp checkers/conservation.cpp checkers/expiry.cpp checkers/flow.cpp
    checkers/full_disk.cpp checkers/ledger.cpp checkers/order.cpp checkers/presence.cpp
    checkers/replay.cpp clients/endpoint.cpp clients/guest.cpp clients/lines.cpp clients/reader.cpp
    clients/sim_client.cpp clients/sim_client_packets.cpp clients/writer.cpp counters.cpp
    edge/disk.cpp edge/event_loop.cpp edge/links.cpp faults.cpp node/loops.cpp node/process.cpp
    node/process_copies.cpp node/process_stop.cpp node/rights.cpp node/site.cpp
    node/worker_thread.cpp plan.cpp runs/campaign.cpp scale/crowd.cpp scale/fleet.cpp
    scale/survey.cpp scale/targets.cpp simulation.cpp stage.cpp)
target_sources(whole_simulation_test_1 PRIVATE
    scale/retained_search_test.cpp scale/scale_test.cpp service/adoption_test.cpp
    service/bystander.cpp service/catch_up_budget_test.cpp service/claimant.cpp
    service/copies_test.cpp service/planned_move_test.cpp service/resend_order_test.cpp
    service/history_read_test.cpp service/partitions_test.cpp service/service_test.cpp
    service/sick_disk_test.cpp service/waiting_test.cpp service/wall_clock_test.cpp
    service/jobs_test.cpp service/joined_pages_test.cpp
    whole_simulation_test.cpp ../../unit/auth/signing_key.cpp)
target_sources(whole_sim_2 PRIVATE
    checkers/access.cpp checkers/legacy.cpp checkers/wrap.cpp node/process_wires.cpp
    node/questions.cpp node/watched_shard.cpp)
quorate_executable(quorate-sim-scale SOURCES scale/main.cpp DEPS quorate_whole_sim)
quorate_optimize(1 quorate-sim-scale)
