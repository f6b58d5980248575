target_sources(group_test_3 PRIVATE
    group_steward_test.cpp move_test.cpp spare_capacity_test.cpp table_lease_test.cpp)
