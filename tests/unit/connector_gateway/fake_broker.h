// A session and a reporter that record their calls, for the tests of gateways.
#pragma once

#include <map>
#include <string>
#include <utility>
#include <vector>

#include "broker/connector/gateway/writer.h"

namespace quorate::broker::connector::gateway {

class FakeBroker final : public Session, public Reporter {
  public:
    FakeBroker() { settings.dead_letter = "dead"; }

    [[nodiscard]] const SessionInfo& info() const override { return info_; }
    void acknowledge(uint16_t packet_id, Ack /*kind*/) override {
        acknowledged.push_back(packet_id);
    }
    void fence(uint64_t token) override { fences.push_back(token); }
    void publish(Outgoing outgoing) override {
        unanswered.push_back(outgoing.token);
        published_[outgoing.message.topic].push_back(std::move(outgoing.message.payload));
    }
    void release(uint16_t /*packet_id*/) override {}
    [[nodiscard]] std::size_t publish_backlog() const override { return 0; }
    void count(Counter counter, uint64_t amount) override { counts[counter] += amount; }
    void set_points(const PointCounts& now) override { points = now; }
    void connected() override { failure.clear(); }
    void failed(std::string_view cause) override { failure = cause; }
    void warn(std::string_view cause) override { warnings.emplace_back(cause); }

    [[nodiscard]] BrokerParts parts() { return {settings, *this, *this}; }
    [[nodiscard]] Delivered command(Now now, const std::string& topic, const std::string& payload) {
        Message message;
        message.number = message.packet_id = ++last_id_;
        message.content.topic = topic;
        message.content.payload = payload;
        message.client_id = "operator";
        message.received_us = 1000 * static_cast<uint64_t>(now.wall.count());
        return {std::move(message)};
    }
    // Removes what was published to a topic.
    [[nodiscard]] std::vector<std::string> take(const std::string& topic) {
        return std::exchange(published_[topic], {});
    }

    Settings settings;
    std::vector<uint16_t> acknowledged;
    std::vector<uint64_t> fences;
    std::vector<uint64_t> unanswered;  // tokens of publishes
    std::string failure;
    std::map<Counter, uint64_t> counts;
    PointCounts points;
    std::vector<std::string> warnings;

  private:
    SessionInfo info_;
    uint16_t last_id_ = 0;
    std::map<std::string, std::vector<std::string>> published_;
};

}  // namespace quorate::broker::connector::gateway
