// A shard with the sessions of connectors, for the tests of rules and histories.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "tests/unit/catch.h"
#include "tests/unit/shard/harness.h"

namespace quorate::cluster::testing {

class ConnectorShard : public Harness {
  public:
    explicit ConnectorShard(uint64_t outbox_entries_max = 1000)
        : Harness(options_with(outbox_entries_max)) {}

    const Answer& send(const CommandBody& body, bool checked = true) {
        apply(header(), body, checked);
        return actions.answers.at(0);
    }
    // With a Receive Maximum of 4.
    SessionId attach(std::string_view client_id, const QueueLimits& limits,
                     std::string_view filter) {
        Attach body;
        body.client_id = client_id;
        body.session_expiry_s = kNeverExpires;
        body.receive_maximum = 4;
        body.connection.incarnation = default_lane().incarnation;
        body.queue_limits = limits;
        const AttachResult result = std::get<AttachResult>(send(body).result);
        send(Subscribe{result.session, result.epoch, {{filter, mqtt::QoS::ExactlyOnce}}});
        return result.session;
    }
    void detach(SessionId session) {
        send(Detached{session, state().session(session)->epoch, DetachHow::Lost, {}, {}});
    }
    void publish(std::string_view topic, std::string_view payload) {
        send(Enqueue{flat(topic, payload), {}, {}}, false);
    }
    [[nodiscard]] std::vector<mqtt::Message> queued(SessionId session) {
        std::vector<mqtt::Message> out;
        const auto add = [&out](const QueueEntryView& entry) {
            out.emplace_back(entry.message);
            return true;
        };
        REQUIRE(state().read_queue(session, {}, UINT32_MAX, UINT64_MAX, now, add).ok());
        return out;
    }

  private:
    static ShardOptions options_with(uint64_t outbox_entries_max) {
        ShardOptions made;
        made.outbox_entries_max = outbox_entries_max;
        return made;
    }
};

}  // namespace quorate::cluster::testing
