quorate_test(console_test SOURCES http_test.cpp router_test.cpp
             DEPS quorate_console_router quorate_wire)
