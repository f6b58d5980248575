// The cluster's histories, and who may read each over MQTT.
//
// Thread: any; immutable once it is shared.
#pragma once

#include <functional>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace quorate::broker {

// All empty: nobody.
struct HistoryReaders {
    bool anyone = false;
    std::vector<std::string> users{};
    std::vector<std::string> groups{};

    // `user` is as proved, and empty for an anonymous client.
    [[nodiscard]] bool include(std::string_view user, std::span<const std::string> of_groups) const;
    bool operator==(const HistoryReaders&) const = default;
};

struct HistoryDirectory {
    struct Entry {
        std::string client_id;  // of the session that holds the log
        HistoryReaders readers;
        bool operator==(const Entry&) const = default;
    };

    std::string cluster;  // as in HistoryPosition
    std::map<std::string, Entry, std::less<>> by_name;
    bool operator==(const HistoryDirectory&) const = default;
};

}  // namespace quorate::broker
