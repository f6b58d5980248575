#include "broker/ctl/command.h"

#include <filesystem>
#include <utility>

#include "broker/ctl/text.h"
#include "proto/base/number.h"
#include "proto/mqtt/topic.h"

namespace quorate::ctl {
std::string Flag::name() const {
    const std::string_view all = names;
    if (positional())
        return std::string(all.starts_with('[') ? all.substr(1, all.size() - 2) : all);
    return split(all.substr(all.find("--")), ',').front();
}

const char* check_not_empty(const std::string& text) {
    return text.empty() ? "a value that is not empty" : nullptr;
}

const char* check_directory(const std::string& text) {
    std::error_code ignored;
    return text == "-" || std::filesystem::is_directory(text, ignored)
               ? nullptr
               : "an existing directory or -";
}

const char* check_topic_name(const std::string& text) {
    return mqtt::valid_topic_name(text) ? nullptr : "a topic name without wildcards";
}

const char* check_setting(const std::string& text) {
    const std::size_t sign = text.find('=');
    return sign == 0 || sign >= text.size() - 1 ? "OPTION=VALUE" : nullptr;
}

const char* check_whole_number(const std::string& text) {
    return parse_number<uint32_t>(text) ? nullptr : "a whole number";
}

const char* check_above_zero(const std::string& text) {
    return parse_number<uint64_t>(text).value_or(0) > 0 ? nullptr : "a whole number above 0";
}

void CommandTable::add_group(const char* name, const char* about) {
    add(name, nullptr, about, "").group = true;
}

Command& CommandTable::add(std::string_view path, Handler handler, const char* about,
                           const char* examples, std::vector<Flag> flags) {
    const std::size_t blank = path.rfind(' ');
    return commands.emplace_back(Command{
        std::string(path.substr(0, blank == path.npos ? 0 : blank)),
        split(path.substr(blank + 1), '|'), about, examples, std::move(handler), std::move(flags)});
}

}  // namespace quorate::ctl
