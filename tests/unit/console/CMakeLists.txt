target_sources(admin_test_1 PRIVATE http_test.cpp router_test.cpp)
