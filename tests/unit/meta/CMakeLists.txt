target_sources(state_test_1 PRIVATE meta_script_test.cpp meta_state_test.cpp staging_test.cpp
    derived_tables_test.cpp definitions_test.cpp tenant_changes_test.cpp user_tombstones_test.cpp)
target_compile_definitions(state_test_settings INTERFACE
    META_SCRIPTS="tests/unit/meta/scripts")
