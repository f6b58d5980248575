#include "broker/content/content_text.h"

#include <algorithm>
#include <optional>
#include <utility>

#include <fmt/format.h>
#include <yaml-cpp/yaml.h>

#include "broker/config/rule_list.h"
#include "broker/config/units.h"
#include "broker/content/named_file.h"
#include "proto/base/ascii.h"
#include "proto/base/text_file.h"
#include "proto/base/warnings.h"
#include "proto/mqtt/topic.h"

namespace quorate::broker {
namespace {

// Why a valid filter is unlikely to match what its author meant; null if there is no reason.
const char* filter_doubt(std::string_view filter) {
    const auto has = [filter](std::string_view part) { return filter.find(part) != filter.npos; };
    if (filter.starts_with("$queue/"))
        return "no message has a topic below $queue/; write the topic without that prefix";
    if (has("*")) return "* is not a wildcard; use + for one level or # for all below";
    if (has("${") || has("%c") || has("%u"))
        return "placeholders are not replaced in content rules; use +";
    if (has(", ")) return "a comma does not separate filters; write a list such as [a, b]";
    if (trim_blanks(filter) != filter) return "the blanks around the filter are part of it";
    return nullptr;
}

class ContentReader final : public RuleReader {
  public:
    explicit ContentReader(const ContentText& from) : from_(from) {}

    std::vector<ContentRule> rules;
    Warnings warnings;

  private:
    void warn(const YAML::Node& at, std::string_view cause) {
        warnings.add(fmt::format("{}:{}: {}", from_.file, at.Mark().line + 1, cause));
    }

    void begin(uint32_t line) override {
        rule_ = {};
        rule_.line = line;
        max_size_.reset();
        parses_ = false;
    }

    void add(const std::string& key, const YAML::Node& node, Result<PayloadCheck> check) {
        if (!check.ok()) return fail(node, key + ": " + check.error().message);
        rule_.checks.push_back(std::move(check).value());
    }

    void add_parser(PayloadCheck check) {
        parses_ = true;
        rule_.checks.push_back(std::move(check));
    }

    void take(const std::string& key, const YAML::Node& name, const YAML::Node& value) override {
        if (key == "topic") {
            take_topics(value);
        } else if (key == "max_size") {
            const auto size = parse_size(text(key, value));
            if (!size) {
                fail(value, fmt::format("max_size: expected a size such as 16KiB; the units are {}",
                                        kSizeUnitNames));
            }
            max_size_ = size.value_or(ByteSize{}).value;
        } else if (key == "text") {
            const std::string what = lower_case(text(key, value));
            if (what != "always" && what != "declared")
                fail(value, "text: expected always or declared");
            rule_.checks.push_back(text_check(what == "declared"));
        } else if (key == "json") {
            if (flag(key, value)) add_parser(json_check());
        } else if (key == "json_schema") {
            take_schema(value);
        } else if (key == "protobuf") {
            parses_ = true;
            take_protobuf(value);
        } else if (key == "sparkplug") {
            if (flag(key, value)) add_parser(sparkplug_check());
        } else if (key == "forbid") {
            add(key, value, pattern_check(texts(key, value)));
        } else if (key == "action") {
            const std::string what = lower_case(text(key, value));
            if (what != "reject" && what != "drop") fail(value, "action: expected reject or drop");
            rule_.action = what == "drop" ? ContentAction::Drop : ContentAction::Reject;
        } else if (key == "quarantine") {
            rule_.action = ContentAction::Quarantine;
            rule_.quarantine = text(key, value);
            const bool good = mqtt::valid_topic_name(rule_.quarantine) &&
                              !rule_.quarantine.starts_with('$') && rule_.quarantine.size() <= 1024;
            if (!good)
                fail(value,
                     "quarantine: expected a topic of at most 1024 bytes, without wildcards or a "
                     "leading $");
        } else {
            fail(name, fmt::format("unknown key \"{:.40}\"; expected topic, max_size, text, json, "
                                   "json_schema, protobuf, sparkplug, forbid, action, quarantine",
                                   key));
        }
    }

    void take_topics(const YAML::Node& node) {
        rule_.topics = texts("topic", node);
        const bool good = std::ranges::all_of(rule_.topics, [](const std::string& topic) {
            return mqtt::valid_topic_filter(topic) && !topic.starts_with("$share/");
        });
        if (!good) fail(node, "topic: expected valid topic filters without $share/");
        for (const std::string& topic : rule_.topics) {
            if (const char* doubt = filter_doubt(topic))
                warn(node, fmt::format("topic: {}", doubt));
        }
    }

    // `name` becomes the path that was read.
    Result<std::string> read_named(std::string& name) const {
        Result<std::string> path = find_named_file(name, std::string(from_.file));
        if (!path) return path;
        name = std::move(*path);
        return from_.read(name);
    }

    void take_schema(const YAML::Node& node) {
        std::string name = text("json_schema", node);
        const Result<std::string> bytes = read_named(name);
        Result<JsonSchema> schema = bytes ? JsonSchema::parse(*bytes, name) : bytes.error();
        if (!schema) return fail(node, "json_schema: " + schema.error().message);
        for (const std::string& each : schema->warnings())
            warn(node, "json_schema: " + each);
        add_parser(json_schema_check(std::move(*schema)));
    }

    void take_protobuf(const YAML::Node& node) {
        const bool whole = node.IsMap() && node["descriptors"] && node["message"];
        const bool strict = whole && !node["unknown_fields"];
        if (!whole || node.size() != (strict ? 2U : 3U)) {
            return fail(node,
                        "protobuf: expected {descriptors: FILE, message: TYPE}, optionally with "
                        "unknown_fields: true");
        }
        std::string name = text("descriptors", node["descriptors"]);
        const auto set = read_named(name);
        if (!set.ok()) return fail(node, "protobuf: " + set.error().message);
        add("protobuf", node,
            protobuf_check({*set, text("message", node["message"]),
                            !strict && flag("unknown_fields", node["unknown_fields"])}));
    }

    void finish(const YAML::Node& node) override {
        if (rule_.topics.empty()) fail(node, "expected a topic");
        if (has("action") && has("quarantine")) fail(node, "expected either action or quarantine");
        // First, so that nothing parses what is too large.
        if (max_size_ || parses_) {
            rule_.checks.insert(rule_.checks.begin(),
                                size_check(max_size_.value_or(kParsedBytesMax)));
        }
        if (rule_.checks.empty() && (has("json") || has("sparkplug"))) {
            warn(node, "the rule checks nothing; false does not exempt a topic from other rules");
        } else if (rule_.checks.empty()) {
            fail(node, "expected at least one check, such as max_size or json");
        }
        rules.push_back(std::move(rule_));
    }

    const ContentText& from_;
    ContentRule rule_;
    std::optional<uint64_t> max_size_;
    bool parses_ = false;
};

}  // namespace

Result<ContentRules> parse_content_rules(const ContentText& from) {
    ContentReader reader(from);
    const Status read =
        reader.read({from.text, from.file, kContentRulesMax, "{topic: \"a/#\", json: true}"});
    if (!read.ok()) return read.error();
    return ContentRules(std::move(reader.rules), reader.warnings.list());
}

}  // namespace quorate::broker
