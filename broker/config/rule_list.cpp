#include "broker/config/rule_list.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>
#include <yaml-cpp/yaml.h>

#include "broker/config/units.h"
#include "broker/config/yaml_document.h"

namespace quorate::broker {
namespace {

std::size_t line_of(const YAML::Mark& mark) {
    return static_cast<std::size_t>(std::max(mark.line, 0)) + 1;
}

}  // namespace

Status RuleReader::read(const RuleText& from) {
    wrong_.reset();
    try {
        const Result<YAML::Node> root =
            from.stored ? YAML::Load(std::string(from.text)) : read_yaml({from.text, from.file});
        if (!root) return root.error();
        read_list(from, *root);
    } catch (const YAML::Exception& failure) {
        wrong_ = Wrong{line_of(failure.mark), "invalid YAML: " + failure.msg};
    }
    if (!wrong_) return {};
    return Error{ErrorCode::InvalidArgument,
                 fmt::format("{}:{}: {}", from.file, wrong_->line, wrong_->what)};
}

void RuleReader::read_list(const RuleText& from, const YAML::Node& root) {
    constexpr const char* kForm = "expected a list of rules under a single top-level key, rules";
    const std::string empty =
        fmt::format("the file has no rules; {}, such as rules: [{}]", kForm, from.example);
    if (root.IsNull()) return fail(root, empty);
    if (!root.IsMap()) return fail(root, kForm);
    for (const auto& item : root) {
        if (item.first.Scalar() != "rules") return fail(item.first, kForm);
    }
    const YAML::Node list = root["rules"];
    if (!list || list.IsNull() || (list.IsSequence() && list.size() == 0)) return fail(root, empty);
    if (!list.IsSequence()) return fail(list, kForm);
    if (list.size() > from.rules_max) {
        return fail(list, fmt::format("the file has {} rules, more than the limit of {}",
                                      list.size(), from.rules_max));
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
        keys_.insert(key);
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
    const std::optional<bool> said = parse_boolean(value.Scalar());
    if (!said) fail(value, key + ": expected true or false");
    return said.value_or(false);
}

}  // namespace quorate::broker
