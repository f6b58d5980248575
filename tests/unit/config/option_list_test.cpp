#include "broker/config/option_list.h"

#include <fstream>
#include <iterator>
#include <set>

#include "broker/config/scalar.h"
#include "tests/unit/catch.h"

namespace quorate::broker {

TEST_CASE("every option has a path of its own and a text", "[config]") {
    std::set<std::string_view> paths;
    for (const OptionRow& row : option_rows()) {
        INFO(row.path);
        CHECK(paths.insert(row.path).second);
        CHECK(row.text.ends_with("."));
        CHECK(row.path.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789_.") ==
              std::string_view::npos);
        CHECK(find_option(row.path) == &row);
    }
}

TEST_CASE("every default lies within the range of its own row", "[config]") {
    for (const OptionRow& row : option_rows()) {
        INFO(row.path);
        Config config;
        const OptionRef ref = row.at(config);
        if (std::holds_alternative<std::vector<ListenerConfig>*>(ref)) continue;
        if (std::holds_alternative<std::vector<std::string>*>(ref)) continue;
        if (std::holds_alternative<std::vector<AuthMethodOption>*>(ref)) continue;
        std::string text = value_text(row, config);
        if (text.starts_with('"')) text = text.substr(1, text.size() - 2);
        CHECK(assign_scalar(row, ref, text) == std::nullopt);
        CHECK(value_text(row, config) == value_text(row, Config{}));
    }
}

TEST_CASE("what strangers can do to a broker is bounded by default", "[config]") {
    struct Bound {
        const char* option;
        const char* value;
    };
    // A weaker default is a decision of its own: broker/config/README.md says which were taken.
    const Bound bounds[] = {
        {"limits.connect_timeout", "10s"},
        {"limits.connect_rate", "1000/s"},
        {"limits.connect_rate_per_address", "off"},
        {"limits.max_unauthenticated", "4096"},
        {"limits.max_unauthenticated_bytes", "64MiB"},
        {"limits.http_header", "8KiB"},
        {"limits.auth_failure_rate", "10/min"},
        {"limits.takeover_rate", "10/min"},
        {"limits.output_buffer", "1MiB"},
        {"limits.slow_reader_timeout", "30s"},
        {"limits.history_readers", "256"},
        {"limits.fd_reserve", "256"},
        {"mqtt.max_connect_packet_size", "64KiB"},
        {"mqtt.max_packet_size", "3MiB"},
        {"mqtt.max_topic_bytes", "4KiB"},
        {"mqtt.max_topic_levels", "64"},
        {"mqtt.max_client_id_bytes", "256B"},
        {"mqtt.max_user_properties", "64"},
        {"mqtt.max_user_property_bytes", "16KiB"},
        {"mqtt.receive_maximum", "1024"},
        {"mqtt.max_inflight", "1024"},
        {"mqtt.topic_alias_maximum", "32"},
        {"mqtt.topic_alias_maximum_out", "32"},
        {"mqtt.max_keep_alive", "never"},
        {"mqtt.server_keep_alive", "1h"},
        {"limits.tcp_keep_alive", "5m"},
        {"mqtt.allow_control_characters", "false"},
        {"mqtt.session_expiry_max", "never"},
        {"mqtt.max_subscriptions", "100000"},
        {"mqtt.max_shared_groups", "1000"},
        {"mqtt.max_queued_messages", "1000000"},
        {"mqtt.max_queued_bytes", "1GiB"},
        {"mqtt.retained_max", "1000000"},
        {"mqtt.retained_max_bytes", "3MiB"},
        {"mqtt.retained_scans", "16"},
        {"log.lines_per_second", "100"},
    };
    for (const Bound& bound : bounds) {
        INFO(bound.option);
        const OptionRow* row = find_option(bound.option);
        REQUIRE(row != nullptr);
        CHECK(value_text(*row, Config{}) == bound.value);
    }
}

TEST_CASE("no option lies above another, or a section could not be told from a value", "[config]") {
    for (const OptionRow& row : option_rows()) {
        for (const OptionRow& other : option_rows()) {
            CHECK_FALSE(other.path.starts_with(std::string(row.path) + "."));
        }
    }
}

TEST_CASE("the nearest option is the one with the fewest edits, or the same name elsewhere",
          "[config]") {
    CHECK(nearest_option("mqtt.max_qoss") == "mqtt.max_qos");
    CHECK(nearest_option("max_qos") == "mqtt.max_qos");
    CHECK(nearest_option("node.datadir") == "node.data_dir");
    CHECK(nearest_option("limits.retained_max") == "mqtt.retained_max");
    CHECK(nearest_option("nothing.like.this.at_all") == "");
    CHECK(nearest_option(std::string(100'000, 'x')) == "");
}

TEST_CASE("what may hold a key of the auth hook is not shown", "[config]") {
    Config config;
    config.auth.hook.url = config.auth.hook.acl_url = "https://users.example/a?key=hush";
    config.auth.hook.superuser_url = config.auth.hook.url;
    config.auth.hook.body = R"({"key": "hush"})";
    for (const OptionRow& row : option_rows())
        CHECK(value_text(row, config).find("hush") == std::string::npos);
    CHECK(value_text(*find_option("auth.hook.url"), config).contains("users.example/(secret)"));
}

TEST_CASE("the reference page in the repository is what the option list gives", "[config]") {
    std::ifstream in(QUORATE_REFERENCE_PAGE);
    const std::string page((std::istreambuf_iterator<char>(in)), std::istreambuf_iterator<char>());
    const std::string expected = reference_page();
    INFO("make it with: quorate --print-config-reference > docs/reference/options.md");
    CHECK(page == expected);
}

}  // namespace quorate::broker
