target_sources(admin_test_1 PRIVATE http_test.cpp router_test.cpp)
target_sources(admin_test_2 PRIVATE reply_json_test.cpp)
