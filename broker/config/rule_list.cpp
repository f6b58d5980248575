#include "broker/config/rule_list.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>
#include <yaml-cpp/yaml.h>

namespace quorate::broker {
namespace {

std::size_t line_of(const YAML::Mark& mark) {
    return static_cast<std::size_t>(std::max(mark.line, 0)) + 1;
}

// The likely cause of a syntax error, where an editor hides it or the parser's words do not name
// it.
std::string_view syntax_hint(std::string_view text) {
    const auto has = [text](std::string_view part) { return text.find(part) != text.npos; };
    if (has("\r") && !has("\n")) return "; lines end with CR alone, save them with LF";
    if (has("\n\t")) return "; the file is indented with tabs, use spaces";
    if (has("\xC2\xA0")) return "; the file has a no-break space (U+00A0), use a plain one";
    if (text.starts_with("```")) return "; remove the Markdown fence (```)";
    return "";
}

}  // namespace

Status RuleReader::read(const RuleText& from) {
    wrong_.reset();
    try {
        read_list(from, YAML::Load(std::string(from.text)));
    } catch (const YAML::Exception& failure) {
        wrong_ = Wrong{line_of(failure.mark),
                       fmt::format("invalid YAML: {}{}", failure.msg, syntax_hint(from.text))};
    }
    if (!wrong_) return {};
    return Error{ErrorCode::InvalidArgument,
                 fmt::format("{}:{}: {}", from.file, wrong_->line, wrong_->what)};
}

void RuleReader::read_list(const RuleText& from, const YAML::Node& root) {
    constexpr const char* kForm = "expected a list of rules under a single top-level key, rules";
    if (!root.IsMap() || root.size() != 1 || !root["rules"]) return fail(root, kForm);
    const YAML::Node list = root["rules"];
    if (!list.IsSequence() || list.size() == 0 || list.size() > from.rules_max) {
        return fail(list, kForm);
    }
    for (const auto& rule : list) {
        read_rule(from, rule);
        if (wrong_) return;
    }
}

void RuleReader::read_rule(const RuleText& from, const YAML::Node& rule) {
    if (!rule.IsMap()) return fail(rule, fmt::format("expected a rule such as {}", from.example));
    keys_.clear();
    begin(static_cast<uint32_t>(line_of(rule.Mark())));
    for (const auto& item : rule) {
        const std::string key = item.first.IsScalar() ? item.first.Scalar() : std::string();
        if (!keys_.insert(key).second) fail(item.first, key + ": set twice");
        take(key, item.first, item.second);
        if (wrong_) return;
    }
    finish(rule);
}

void RuleReader::fail(const YAML::Node& at, std::string what) {
    if (!wrong_) wrong_ = Wrong{line_of(at.Mark()), std::move(what)};
}

std::string RuleReader::text(const std::string& key, const YAML::Node& value) {
    std::string out = value && value.IsScalar() ? value.Scalar() : std::string();
    if (out.empty()) fail(value, key + ": expected a string; quote it if it begins with #");
    return out;
}

// An empty list would be no condition at all, so it is refused.
std::vector<std::string> RuleReader::texts(const std::string& key, const YAML::Node& value) {
    if (!value.IsSequence()) return {text(key, value)};
    std::vector<std::string> out;
    if (value.size() == 0 || value.size() > kValuesMax) {
        fail(value,
             fmt::format("{}: expected a string or a list of 1 to {} strings", key, kValuesMax));
        return out;
    }
    for (const auto& item : value)
        out.push_back(text(key, item));
    return out;
}

bool RuleReader::flag(const std::string& key, const YAML::Node& value) {
    const std::string word = value.IsScalar() ? value.Scalar() : std::string();
    if (word != "true" && word != "false") fail(value, key + ": expected true or false");
    return word == "true";
}

}  // namespace quorate::broker
