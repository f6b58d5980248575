#include "broker/config/units.h"

#include "tests/unit/catch.h"

namespace quorate::broker {

TEST_CASE("a duration carries its unit", "[config]") {
    CHECK(parse_duration("250ms") == Milliseconds(250));
    CHECK(parse_duration("30s") == Milliseconds(30'000));
    CHECK(parse_duration("5m") == Milliseconds(300'000));
    CHECK(parse_duration("1h") == Milliseconds(3'600'000));
    CHECK(parse_duration("7d") == Milliseconds(604'800'000));
    CHECK(parse_duration("never") == kNever);
    CHECK(parse_duration("0") == Milliseconds(0));
}

TEST_CASE("a duration may have several parts, a fraction or a long unit", "[config]") {
    for (const char* text :
         {"1h30m", "1h 30min", "1.5h", "1.5H", "90 minutes", "5400", "5400 s", "5400secs"}) {
        INFO(text);
        CHECK(parse_duration(text) == std::chrono::minutes(90));
    }
    CHECK(parse_duration("0.1s") == Milliseconds(100));
    CHECK(parse_duration("2w") == std::chrono::days(14));
    CHECK(parse_duration("1y") == std::chrono::days(365));
    CHECK(parse_duration("Never") == kNever);
}

TEST_CASE("a duration with a sign, an unclear unit or an overflow is refused", "[config]") {
    for (const char* text : {"", "-1s", "+1s", "1h30", "s", "2M", "1,5h", "0.1ms", "1 2s", "inf",
                             "18446744073709551616s", "9999999999999999d"}) {
        INFO(text);
        CHECK_FALSE(parse_duration(text).has_value());
    }
}

TEST_CASE("an integer is decimal, or hexadecimal after 0x", "[config]") {
    CHECK(parse_integer("18") == 18U);
    CHECK(parse_integer("0x0000000000000012") == 18U);
    CHECK(parse_integer("0xFFFFffffFFFFffff") == UINT64_MAX);
    for (const char* bad : {"0x", "ff", "0x-1", "0x1g", "0x10000000000000000"})
        CHECK_FALSE(parse_integer(bad).has_value());
}

TEST_CASE("a size is in bytes, binary or decimal units", "[config]") {
    CHECK(parse_size("512")->value == 512);
    CHECK(parse_size("512B")->value == 512);
    CHECK(parse_size("64KiB")->value == 65'536);
    CHECK(parse_size("1MiB")->value == 1'048'576);
    CHECK(parse_size("2GiB")->value == 2'147'483'648);
    for (const char* text : {"10MB", "10 mb", "10M", "10000k", "0.01GB"})
        CHECK(parse_size(text) == ByteSize{10'000'000});
    for (const char* text : {"10 MiB", "10Mi", "10mib", "10240Ki"})
        CHECK(parse_size(text) == mib(10));
    CHECK(parse_size("1.5GiB") == mib(1536));
    for (const char* text : {"", "KiB", "1XB", "1.000", "-1", "1,5MiB", "99999999999999GiB"}) {
        INFO(text);
        CHECK_FALSE(parse_size(text).has_value());
    }
}

TEST_CASE("a rate is a count in a period, or off", "[config]") {
    CHECK(parse_rate("100/s") == Rate{100, Milliseconds(1000)});
    CHECK(parse_rate("10/min") == Rate{10, Milliseconds(60'000)});
    CHECK(parse_rate("5/h") == Rate{5, Milliseconds(3'600'000)});
    CHECK(parse_rate("100 / Second") == Rate{100, Milliseconds(1000)});
    CHECK(parse_rate("5/30s") == Rate{5, Milliseconds(30'000)});
    CHECK(rate_text({5, Milliseconds(30'000)}) == "5/30s");
    for (const char* text : {"off", "OFF", "false", "0", "unlimited"})
        CHECK(parse_rate(text)->off());
    CHECK(parse_byte_rate("60 MB/min") == ByteRate{1'000'000});
    CHECK_FALSE(parse_byte_rate("10Mb/s").has_value());
    for (const char* text : {"", "100", "100/", "/s", "1/d", "100/5", "1/100ms", "-1"}) {
        INFO(text);
        CHECK_FALSE(parse_rate(text).has_value());
    }
    CHECK(parse_byte_rate("1MiB/s")->per_second == 1'048'576);
    CHECK(parse_byte_rate("off")->off());
    CHECK_FALSE(parse_byte_rate("1MiB").has_value());
}

TEST_CASE("a sync policy is always, or an interval up to a minute", "[config]") {
    CHECK_FALSE(parse_sync("always")->interval.has_value());
    CHECK(parse_sync("interval:100ms")->interval == Milliseconds(100));
    for (const char* text :
         {"", "never", "interval:", "interval:0", "interval:50", "interval:2m", "interval:never"}) {
        INFO(text);
        CHECK_FALSE(parse_sync(text).has_value());
    }
}

TEST_CASE("what a unit is written as reads back as the same value", "[config]") {
    for (const int64_t ms : {0L, 1L, 250L, 1000L, 90'000L, 3'600'000L, 604'800'000L}) {
        CHECK(parse_duration(duration_text(Milliseconds(ms))) == Milliseconds(ms));
    }
    CHECK(parse_duration(duration_text(kNever)) == kNever);
    for (const uint64_t bytes : {0UL, 1UL, 1023UL, 1024UL, 1'048'576UL, 268'435'460UL}) {
        CHECK(parse_size(size_text({bytes}))->value == bytes);
    }
    CHECK(parse_rate(rate_text({10, Milliseconds(60'000)})) == Rate{10, Milliseconds(60'000)});
    CHECK(parse_byte_rate(byte_rate_text({2048})) == ByteRate{2048});
    CHECK(parse_sync(sync_text({Milliseconds(100)})) == SyncPolicy{Milliseconds(100)});
}

}  // namespace quorate::broker
