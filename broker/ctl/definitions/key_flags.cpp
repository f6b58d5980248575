#include "broker/ctl/definitions/key_flags.h"

#include <fmt/format.h>

#include "broker/ctl/text.h"

namespace quorate::ctl {

KeyFlags::KeyFlags(std::span<const Key> keys) {
    for (const Key& key : keys) {
        if (key.about != nullptr) given_.push_back({key, "--" + replaced(key.name, '_', "-")});
    }
}

std::vector<Flag> KeyFlags::between(std::vector<Flag> first, const std::vector<Flag>& last) {
    for (Given& each : given_) {
        const Key& key = each.key;
        if (key.type == &kSwitchValue) {
            first.push_back({each.flag.c_str(), &each.on, "", key.about});
            first.push_back({key.off_flag, &each.off, "", key.off_about});
        } else {
            first.push_back({each.flag.c_str(), &each.text, key.type->placeholder, key.about,
                             *key.choices == '\0' ? check_not_empty : nullptr, nullptr,
                             split(key.choices, ' ')});
        }
    }
    first.insert(first.end(), last.begin(), last.end());
    return first;
}

Answer<bool> KeyFlags::fill(google::protobuf::Message& asked) const {
    bool any = false;
    for (const Given& each : given_) {
        if (each.on && each.off)
            return Refusal{ExitCode::Usage, fmt::format("expected {} or {}, but not both",
                                                        each.flag, each.key.off_flag)};
        const std::string text = each.on || each.off ? fmt::to_string(each.on) : each.text;
        if (text.empty()) continue;
        if (!set_key(each.key, text, asked))
            return Refusal{ExitCode::Usage,
                           fmt::format("{}: expected {}", each.flag, each.key.type->expected)};
        any = true;
    }
    return any;
}

}  // namespace quorate::ctl
