// What a loop does with Sparkplug messages besides forwarding them: it retains births as
// certificates (sparkplug.aware), and remembers their metrics for connectors that decode.
//
// Thread: the loop's. Owner: the front-end, which calls it for a PUBLISH only while active().
// Spec: Sparkplug 3.0, chapter 10; docs/sparkplug.md.
#pragma once

#include <chrono>
#include <string>
#include <vector>

#include "broker/frontend/admission.h"
#include "broker/frontend/sparkplug/birth_cache.h"
#include "broker/frontend/sparkplug/certificate_writer.h"

namespace quorate::broker {

class SparkplugDesk {
  public:
    SparkplugDesk(LoopContext& loop, Admission& admission) : loop_(loop), admission_(admission) {}

    // After LoopContext::options has changed.
    void reconfigure();
    [[nodiscard]] bool active() const { return active_; }

    // With its CONNACK.
    void connected(const Client& client);
    // Before any check of a PUBLISH. False: it has to wait, until Admission::on_credit().
    [[nodiscard]] bool before_publish(const Client& client, std::string_view topic);
    // Once for a PUBLISH that has been passed on.
    void after_publish(const Client& client, const mqtt::MessageView& message);
    // For mqtt::Origin::birth. Empty: the message needs none, or none is known.
    [[nodiscard]] std::string birth_of(const Client& client,
                                       const mqtt::MessageView& message) const;

    void forget(const Client& client) {
        if (!births_.empty()) births_.forget(client.key());
        if (client.slot() < connected_at_.size()) connected_at_[client.slot()] = {};
    }
    void end_turn(PublishDesk& publishes) {
        if (!certificates_.idle()) write_certificates(publishes);
    }

  private:
    void write_certificates(PublishDesk& publishes);
    [[nodiscard]] mqtt::WriterConnection connection_of(const Client& client) const;

    LoopContext& loop_;
    Admission& admission_;
    BirthCache births_;
    CertificateWriter certificates_{loop_};
    // Times of day, by slot; 0: it connected while sparkplug.aware was off.
    std::vector<std::chrono::microseconds> connected_at_;
    bool active_ = false;
};

}  // namespace quorate::broker
