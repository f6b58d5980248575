#include "proto/sparkplug/topic.h"

#include <algorithm>
#include <array>

namespace quorate::sparkplug {

std::optional<Topic> parse_topic(std::string_view topic) {
    // In the order of MessageType.
    static constexpr std::array<std::string_view, 8> kTypes{"NBIRTH", "NDEATH", "NDATA", "NCMD",
                                                            "DBIRTH", "DDEATH", "DDATA", "DCMD"};
    if (!topic.starts_with(kNamespace)) return std::nullopt;
    topic.remove_prefix(kNamespace.size());
    std::array<std::string_view, 4> levels;
    std::size_t count = 0;
    for (bool more = true; more;) {
        const std::string_view level = topic.substr(0, topic.find('/'));
        if (count == levels.size() || level.empty()) return std::nullopt;
        levels[count++] = level;
        more = level.size() < topic.size();
        if (more) topic.remove_prefix(level.size() + 1);
    }
    const auto* const type = std::ranges::find(kTypes, levels[1]);
    if (type == kTypes.end() || count != (type->starts_with('D') ? 4U : 3U)) return std::nullopt;
    return Topic{levels[0], static_cast<MessageType>(type - kTypes.begin()), levels[2], levels[3]};
}

}  // namespace quorate::sparkplug
