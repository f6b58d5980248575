#include "tests/sim/events/event_checker.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

namespace quorate::sim {

std::string EventChecker::see(std::string_view topic, std::string_view payload) {
    const std::string id(topic.substr(topic.rfind('/') + 1));
    std::string what = "a message on another topic";
    if (!payload.empty() && payload.find(R"("client_id":")" + id + '"') == std::string_view::npos) {
        what = "a message about another client";
    } else if (topic == "$events/client/" + id) {
        what = see_event(clients_[id], payload);
    } else if (topic == "$events/online/" + id) {
        what = see_online(clients_[id], payload);
    }
    return what.empty() ? what : fmt::format("M16: {}: {} {}", what, topic, payload);
}

std::string EventChecker::see_event(Client& client, std::string_view payload) {
    const nlohmann::json event = nlohmann::json::parse(payload, nullptr, false);
    if (!event.is_object()) return "no JSON object";
    const uint64_t sequence = event.value("sequence", uint64_t{0});
    const uint64_t connection = event.value("connection", uint64_t{0});
    const std::string kind = event.value("event", "");
    if (sequence <= std::exchange(client.sequence, sequence)) return "sequence does not rise";
    if (sequence >= uint64_t{1} << 53U) return "a sequence that a double cannot hold";
    if (kind == "disconnected") {
        client.story.push_back(event.value("reason", ""));
        const uint64_t open = std::exchange(client.connection, 0);
        return open != 0 && open == connection ? "" : "the end of another connection";
    }
    if (client.connection != 0) return "the last connection has no end";
    if (kind == "session_ended") {
        client.story.push_back("ended: " + event.value("reason", ""));
        return "";
    }
    client.story.emplace_back(event.value("late", false) ? "late" : "connected");
    client.connection = connection;
    return kind == "connected" && connection == sequence ? "" : "no `connected` event";
}

std::string EventChecker::see_online(Client& client, std::string_view payload) {
    if (payload.empty())
        return std::exchange(client.online, 0) != 0 ? "" : "no value is there to delete";
    const nlohmann::json value = nlohmann::json::parse(payload, nullptr, false);
    if (!value.is_object()) return "no JSON object";
    if (client.online != 0) return "the last value was not deleted";
    client.online = value.value("connection", uint64_t{0});
    return client.online > std::exchange(client.last_online, client.online) ? "" : "an old value";
}

std::string EventChecker::at_rest(const std::set<std::string>& connected) const {
    for (const std::string& id : connected) {
        if (connection(id) == 0) return fmt::format("M16: {} is connected and not announced", id);
    }
    for (const auto& [id, client] : clients_) {
        if (client.connection != 0 && !connected.contains(id))
            return fmt::format("M16: the connection of {} has no end", id);
        if (client.online != client.connection)
            return fmt::format("M16: the online value of {} is not of its connection", id);
    }
    return "";
}

std::vector<std::string> EventChecker::story(const std::string& client_id) const {
    const auto found = clients_.find(client_id);
    return found == clients_.end() ? std::vector<std::string>() : found->second.story;
}

uint64_t EventChecker::connection(const std::string& client_id) const {
    const auto found = clients_.find(client_id);
    return found == clients_.end() ? 0 : found->second.connection;
}

uint64_t EventChecker::count(std::string_view what) const {
    uint64_t sum = 0;
    for (const auto& [id, client] : clients_)
        sum += static_cast<uint64_t>(std::ranges::count(client.story, what));
    return sum;
}

}  // namespace quorate::sim
