// The frame that files with rules share: YAML with a list of maps under the one key `rules`.
//
//   rules:
//     - {key: value, key: [value, value]}
//
// `RuleReader` reads it and hands each key to whoever knows what the rules are about.
//
// Thread: its caller's. Errors: InvalidArgument with file, line and what was expected. One mistake
// refuses the whole text, and so does one without a rule.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "proto/base/result.h"

namespace YAML {
class Node;
}

namespace quorate::broker {

// Begins an ACL list that was made of a file of mosquitto, and so keeps its trust in client IDs. It
// is a comment, so that every release reads the list.
inline constexpr std::string_view kConvertedRulesHead = "rules:  # converted from mosquitto\n";

struct RuleText {
    std::string_view text;
    std::string_view file;  // for messages
    std::size_t rules_max = 0;
    std::string_view example;  // of a rule, for who wrote none
    // A release accepted the text and the cluster holds it, so it keeps that meaning: only its
    // first document counts, and nothing is decoded or merged.
    bool stored = false;
};

class RuleReader {
  public:
    virtual ~RuleReader() = default;
    [[nodiscard]] Status read(const RuleText& from);

  protected:
    // For each rule, in order: begin, take with each of its keys, finish unless something is wrong.
    virtual void begin(uint32_t line) = 0;
    virtual void take(const std::string& key, const YAML::Node& name, const YAML::Node& value) = 0;
    virtual void finish(const YAML::Node& rule) = 0;

    // The first mistake of the text counts.
    void fail(const YAML::Node& at, std::string what);
    // The rule has this key.
    [[nodiscard]] bool has(const std::string& key) const { return keys_.contains(key); }
    // Values of a key; what is none fails.
    [[nodiscard]] std::string text(const std::string& key, const YAML::Node& value);
    [[nodiscard]] std::vector<std::string> texts(const std::string& key, const YAML::Node& value);
    [[nodiscard]] bool flag(const std::string& key, const YAML::Node& value);

  private:
    static constexpr std::size_t kValuesMax = 10'000;  // of one key
    struct Wrong {
        std::size_t line = 0;
        std::string what;
    };

    void read_list(const RuleText& from, const YAML::Node& root);
    void read_rule(const RuleText& from, const YAML::Node& rule);

    std::set<std::string> keys_;
    std::optional<Wrong> wrong_;
};

}  // namespace quorate::broker
