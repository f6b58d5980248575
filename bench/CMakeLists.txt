# quorate-bench: a load generator for any MQTT broker. It shares no code with the broker, so that it can
# check it. The sources without main() are a library, for the unit tests.
quorate_library(quorate_bench_load
    SOURCES
        load/ack_window.cpp
        load/client/dialer.cpp
        load/client/event_loop.cpp
        load/client/payload.cpp
        load/client/wire.cpp
        load/conns.cpp
        load/exchange.cpp
        load/exchange_frames.cpp
        load/exchange_run.cpp
        load/feed.cpp
        load/measure/checker.cpp
        load/measure/histogram.cpp
        load/measure/process_probe.cpp
        load/options.cpp
        load/publisher.cpp
        load/report.cpp
        load/retained.cpp
        load/sessions.cpp
        load/visits.cpp
    DEPS fmt::fmt CLI11::CLI11 nlohmann_json::nlohmann_json Threads::Threads)

quorate_executable(quorate-bench SOURCES load/main.cpp DEPS quorate_bench_load fmt::fmt)

# raft_bench: the Raft core alone. A library again, which the unit tests run with tiny numbers.
quorate_library(quorate_bench_raft
    SOURCES raft/core_benchmark.cpp raft/simulated_groups.cpp
    DEPS quorate_cluster)
quorate_executable(raft_bench SOURCES raft/main.cpp DEPS quorate_bench_raft fmt::fmt)
set_source_files_properties(raft/main.cpp PROPERTIES
                            COMPILE_DEFINITIONS "QUORATE_BENCH_COMMIT=\"${QUORATE_REVISION}\"")

# What a link between two nodes costs; see link/README.md.
quorate_executable(link_bench SOURCES link/link_bench.cpp
                   DEPS quorate_cluster quorate_jemalloc fmt::fmt CLI11::CLI11)

# What the tests of the benchmarks start.
add_custom_target(bench_programs)
add_dependencies(bench_programs quorate-bench)

# The server of opcua.py.
if(TARGET quorate_open62541)
    quorate_executable(opcua_load_server SOURCES opcua_server/main.cpp
                       DEPS quorate_proto quorate_open62541)
    add_dependencies(bench_programs opcua_load_server)
endif()

quorate_optimize(2 quorate_bench_load link_bench)
