quorate_library(quorate_notation
    SOURCES notation.cpp
    DEPS quorate_mqtt quorate_catch
    PRIVATE_DEPS fmt::fmt)
# As for tests: see quorate_test().
target_compile_options(quorate_notation PRIVATE $<$<CXX_COMPILER_ID:GNU>:-Wno-restrict>)
quorate_test(channel_test
             SOURCES connect_test.cpp deliver_test.cpp ending_test.cpp parts_test.cpp
                     publish_test.cpp recorder.cpp script_test.cpp subscribe_test.cpp
                     traffic_test.cpp
             DEPS quorate_channel quorate_notation fmt::fmt)
target_compile_definitions(channel_test
                           PRIVATE QUORATE_SCRIPTS="${CMAKE_CURRENT_SOURCE_DIR}/scripts")
