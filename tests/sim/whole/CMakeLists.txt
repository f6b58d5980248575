# A whole cluster with its clients in one thread and virtual time. edge/event_loop.cpp stands in for
# that of broker/net: this library comes before quorate_net on the line of the linker.
quorate_library(quorate_whole_sim
    SOURCES checkers/access.cpp checkers/conservation.cpp checkers/expiry.cpp checkers/ledger.cpp
            checkers/flow.cpp checkers/full_disk.cpp checkers/order.cpp checkers/presence.cpp
            checkers/wrap.cpp changes.cpp node/process_copies.cpp
            backlog/events.cpp backlog/mistakes.cpp backlog/workload.cpp
            checkers/account.cpp checkers/backlog.cpp checkers/replay.cpp
            clients/endpoint.cpp clients/reader.cpp clients/writer.cpp node/process_stop.cpp
            clients/guest.cpp clients/lines.cpp clients/sim_client.cpp clients/sim_client_packets.cpp
            counters.cpp edge/disk.cpp edge/event_loop.cpp edge/links.cpp faults.cpp node/loops.cpp
            node/process.cpp node/process_wires.cpp node/questions.cpp node/rights.cpp node/site.cpp
            node/worker_thread.cpp plan.cpp runs/campaign.cpp simulation.cpp stage.cpp
    DEPS quorate_server quorate_runtime quorate_sim_kernel quorate_event_checker
    PRIVATE_DEPS quorate_sim_commit fmt::fmt)
# mold also takes the real event loop out of its archive, and then finds each symbol twice.
target_link_options(quorate_whole_sim INTERFACE -fuse-ld=bfd)
quorate_library(quorate_scale_sim
                SOURCES scale/crowd.cpp scale/fleet.cpp scale/survey.cpp scale/targets.cpp
                DEPS quorate_whole_sim PRIVATE_DEPS fmt::fmt)
quorate_executable(quorate-sim-scale SOURCES scale/main.cpp DEPS quorate_scale_sim fmt::fmt)
quorate_test(whole_simulation_test SOURCES whole_simulation_test.cpp
             DEPS quorate_whole_sim fmt::fmt)
quorate_test(service_test SOURCES service/bystander.cpp service/partitions_test.cpp service/service_test.cpp
                                  scale/retained_search_test.cpp scale/scale_test.cpp
             DEPS quorate_scale_sim fmt::fmt)
quorate_test(adoption_test
             SOURCES service/adoption_test.cpp service/bystander.cpp service/claimant.cpp
                     "${PROJECT_SOURCE_DIR}/tests/unit/auth/signing_key.cpp"
             DEPS quorate_whole_sim quorate_auth quorate_backup fmt::fmt OpenSSL::Crypto)
# The desk with its mutant comes first on the linker's line, and so takes the place of the product's.
quorate_test(history_read_simulation_test
             SOURCES service/bystander.cpp service/history_read_test.cpp
                     "${PROJECT_SOURCE_DIR}/cluster/worker/history/history_desk.cpp"
             DEPS quorate_whole_sim fmt::fmt)
target_compile_definitions(history_read_simulation_test PRIVATE QUORATE_MUTANTS=1)
target_link_options(history_read_simulation_test PRIVATE LINKER:--allow-multiple-definition)
