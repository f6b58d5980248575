quorate_test(router_nodes_test
    SOURCES node_routes_test.cpp copy_desk_test.cpp stream_desk_test.cpp post_office_test.cpp
            wildcards_runner_test.cpp worker_nodes_test.cpp
    DEPS quorate_runtime quorate_shard_testing)
