target_sources(router_test_1 PRIVATE
    node_routes_test.cpp post_office_test.cpp stream_desk_test.cpp wildcards_runner_test.cpp
    worker_nodes_test.cpp)
target_sources(router_test_2 PRIVATE copy_desk_test.cpp)
