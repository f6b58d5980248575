// The broker's side of one attachment of a gateway: its readings, commands, status and fences. A
// protocol adds the device's side.
//
// Pure. Thread: the connector's.
#pragma once

#include <cstddef>
#include <map>
#include <string>
#include <string_view>

#include "broker/connector/gateway/readings.h"
#include "broker/connector/gateway/writer.h"

namespace quorate::broker::connector::gateway {

// Commands if a point is writable, and the status as the will.
[[nodiscard]] SessionPlan session_plan(const PointTable& table);

class Attachment {
  public:
    // `target` outlives it. Beyond `unanswered_max` publishes, readings wait.
    Attachment(const BrokerParts& parts, PointTable table, const WriteTarget& target,
               std::size_t unanswered_max = Outlet::kUnansweredMax);
    Attachment(const Attachment&) = delete;
    Attachment& operator=(const Attachment&) = delete;

    void on_event(Now now, SessionEvent event);
    // Publishes what waits. Call it after the events, and again within the time that it returns.
    [[nodiscard]] Milliseconds tick(Now now);
    // Retained, and published when the state changes. An empty cause means online.
    void set_status(Now now, const std::string& topic, std::string_view cause);

    // A protocol that polls waits for it.
    [[nodiscard]] bool has_room() const { return outlet_.has_room(); }
    [[nodiscard]] const PointTable& table() const { return table_; }
    [[nodiscard]] Fence& fence() { return fence_; }
    [[nodiscard]] Readings& readings() { return readings_; }
    [[nodiscard]] Writer& writer() { return writer_; }
    [[nodiscard]] const Writer& writer() const { return writer_; }

  private:
    void publish_statuses();

    const PointTable table_;
    Outlet outlet_;
    Fence fence_;
    Readings readings_;
    Writer writer_;
    std::map<std::string, bool> online_;           // by topic
    std::map<std::string, std::string> statuses_;  // payloads that wait for room, by topic
};

}  // namespace quorate::broker::connector::gateway
