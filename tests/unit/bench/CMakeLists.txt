target_sources(tools_test_1 PRIVATE
    checker_test.cpp client_test.cpp raft_bench_test.cpp window_test.cpp)
