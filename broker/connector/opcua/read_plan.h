// Reads every point once in a period, and finds the points that make a request fail.
//
//   Together ──its request fails──► Alone ──its own request fails──► Faulty
//      ▲                              │                                │
//      └───────────────────────── an answer ◄──── after a pause ───────┘
//
// Silence counts against a request only if the server has answered a later one. Otherwise the
// session ends for lack of a heartbeat, and its oldest request is suspected. What the plan has
// learnt lasts across sessions, since some points end the session that reads them.
//
// Only one request for several points is open at a time, since some servers limit their sum.
//
// Pure. Times are steady.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "broker/connector/opcua/server_settings.h"

namespace quorate::broker::connector::opcua {

class ReadPlan {
  public:
    static constexpr std::size_t kRequestsMax = 16;

    struct Timing {
        Milliseconds period;
        Milliseconds timeout;
        Milliseconds pause;       // before a faulty point is read again
        Milliseconds max_age{0};  // see Read; the first read of a session has none
    };
    struct Finding {
        std::size_t point = 0;
        // None: its request has failed, perhaps because of another point.
        std::optional<Result<DataValue>> data{};
    };

    // `points` outlives it.
    ReadPlan(const std::vector<Point>& points, const Timing& timing);

    // `services` lasts until on_lost().
    void on_opened(Milliseconds now, Services& services);
    // `explained`: another request is the likely cause.
    void on_lost(Milliseconds now, const Loss& loss, bool explained = false);
    // When to call it again, unless a reply comes first. Requires: a session.
    [[nodiscard]] Milliseconds step(Milliseconds now);
    // It needs every reply of the session.
    void on_reply(Milliseconds now, Reply& reply);
    [[nodiscard]] std::vector<Finding> take() { return std::exchange(findings_, {}); }

    // Requires: a read of it has been answered in this session.
    [[nodiscard]] const NodeId& node_of(std::size_t point) const { return *states_[point].node; }

    // It is faulty, and a new session does not end its pause.
    [[nodiscard]] bool is_set_aside(std::size_t point) const {
        return states_[point].standing == Standing::Faulty && states_[point].losses > 0;
    }

  private:
    enum class Standing : uint8_t { Together, Alone, Faulty };
    struct PointState {
        std::optional<NodeId> node;
        Standing standing = Standing::Together;
        Milliseconds due{0};
        bool in_flight = false;
        bool answered = false;       // in this session
        bool lost_together = false;  // with the channel, in its last request with others
        uint32_t losses = 0;         // sessions that have ended at its read, in a row
    };
    struct Flight {
        std::vector<std::size_t> points;
        Milliseconds answer_by;
    };

    void send(Milliseconds now, std::vector<std::size_t> points);
    void send_due(Milliseconds now);
    void fail(Milliseconds now, const Flight& flight, const std::string& cause);
    void suspect(const Flight& flight);
    void on_lost_together(const Flight& flight, const Loss& loss);
    void end_inquiry();

    const std::vector<Point>& points_;
    const Timing timing_;
    Services* services_ = nullptr;
    std::vector<PointState> states_;
    std::map<uint64_t, Flight> flights_;  // by ticket
    uint64_t last_answered_ = 0;
    Milliseconds due_{0};          // no point is due earlier
    std::size_t failed_size_ = 0;  // of a request whose failure no point has explained yet
    bool loss_explained_ = false;
    std::vector<Finding> findings_;
};

}  // namespace quorate::broker::connector::opcua
