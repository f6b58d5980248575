// The subscription of one session, and a monitored item for each point that a read has found.
//
// An item can die without a word, as when its node is deleted and made again. So reads go on, and
// an item is replaced if they show a change that it does not report.
//
// One Publish request is outstanding at a time. Notifications then come in order, and the server's
// queues hold what changes in between. One that was lost with a channel is fetched with Republish.
//
// Pure. Spec: OPC 10000-4 §5.12, §5.13.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "broker/connector/gateway/payloads.h"
#include "broker/connector/opcua/server_settings.h"

namespace quorate::broker::connector::opcua {

class SampleSink {
  public:
    virtual ~SampleSink() = default;

    // `gap`: changes were lost before it.
    virtual void offer(std::size_t point, gateway::Sample sample, bool gap) = 0;
};

class Subscription {
  public:
    // All outlive it.
    Subscription(const ServerSettings& settings, Services& services, SampleSink& sink);

    // After each reply.
    void step(Now now);
    // It needs every reply of the session.
    void on_reply(Now now, Reply& reply);
    void on_read(Now now, std::size_t point, const NodeId& node, DataValue data);
    // The point is bad until a read finds it again.
    void drop(Now now, std::size_t point, std::string cause);

    // The open requests are lost. False: the subscription cannot go on, also on a new channel.
    [[nodiscard]] bool suspend(const Loss& loss);
    // The points have been published as bad meanwhile.
    void on_outage();
    // The number of items that are being created.
    [[nodiscard]] std::size_t creating() const { return creation_ ? creation_->handles.size() : 0; }
    [[nodiscard]] bool created() const { return subscribed_.has_value(); }
    [[nodiscard]] bool monitors(std::size_t point) const {
        return items_[point].stage == Stage::Monitored;
    }
    // Why the session has to end.
    [[nodiscard]] const std::optional<Loss>& fault() const { return fault_; }

  private:
    enum class Stage : uint8_t { Absent, Wanted, Creating, Monitored };
    struct Item {
        Stage stage = Stage::Absent;
        NodeId node;
        uint32_t handle = 0;  // a new one for each attempt; it gives the point
        uint32_t id = 0;      // the server's
        bool alone = false;   // a request that had it has failed
        bool notified = false;
        bool queues = false;    // if not, the server overwrites a change and reports no overflow
        bool outage = false;    // has made its point bad, and no value has followed
        uint8_t gaps_left = 0;  // changes that may follow an overwritten one
        Milliseconds sample{0};
        std::optional<gateway::Sample> last;
        Milliseconds differs_since = kNever;  // from reads, without a notification
    };
    struct Creation {
        uint64_t ticket = 0;
        Milliseconds answer_by{0};
        std::vector<uint32_t> handles;
    };

    void create_subscription(Milliseconds now);
    void create_items(Milliseconds now);
    void on_items(Now now, const Reply& reply);
    void fail_creation(Now now, const StatusCode& status);
    void on_publish(Now now, Reply& reply);
    void ask_for_changes(Milliseconds now);
    void on_republish(Now now, Reply& reply);
    void take(Now now, Notification notification);
    void expire(Now now);
    [[nodiscard]] uint32_t expected() const;
    // Null: the handle is that of an earlier item.
    [[nodiscard]] Item* item_of(uint32_t handle);

    const ServerSettings& settings_;
    Services& services_;
    SampleSink& sink_;
    std::vector<Item> items_;
    std::optional<Subscribed> subscribed_;
    uint64_t ticket_ = 0;  // of CreateSubscription, and then of Publish or Republish
    Milliseconds hear_by_ = kNever;
    std::optional<uint32_t> sequence_;  // of the last notification
    std::vector<uint32_t> unacknowledged_;
    bool republishing_ = false;
    bool catching_up_ = false;           // no Publish has been answered on this channel
    std::optional<Notification> ahead_;  // it waits for those before it
    uint32_t republished_ = 0;           // of the last notifications; Publish may bring them again
    uint32_t suspensions_ = 0;           // during one Republish

    bool any_wanted_ = false;
    std::optional<Creation> creation_;
    std::vector<uint32_t> unwanted_;                      // IDs of items to delete
    std::map<uint64_t, std::vector<uint32_t>> deleting_;  // by ticket
    std::optional<Loss> fault_;
};

}  // namespace quorate::broker::connector::opcua
