quorate_test(hook_test
    SOURCES answer_cache_test.cpp auth_hook_test.cpp http_formats_test.cpp
            "${PROJECT_SOURCE_DIR}/cluster/link/system/tsan_annotations.cpp"
    DEPS quorate_hook quorate_wire)
