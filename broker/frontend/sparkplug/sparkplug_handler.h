// Does what a loop does with Sparkplug messages besides forwarding them: it retains births as
// certificates (sparkplug.aware), and remembers their metrics for connectors that decode.
//
// Thread: the event loop's. Owner: the front-end, which calls it for a PUBLISH only while active().
// Spec: Sparkplug 3.0, chapter 10; docs/sparkplug.md.
#pragma once

#include <chrono>
#include <map>
#include <string>
#include <vector>

#include "broker/frontend/admission.h"
#include "broker/frontend/sparkplug/birth_cache.h"
#include "broker/frontend/sparkplug/certificate_reader.h"
#include "broker/frontend/sparkplug/certificate_writer.h"

namespace quorate::broker {

class SparkplugHandler {
  public:
    SparkplugHandler(LoopContext& loop, Admission& admission)
        : loop_(loop), admission_(admission) {}

    // Must be called after LoopContext::options has changed.
    void reconfigure();
    [[nodiscard]] bool active() const { return active_; }

    // Notes when the client got its CONNACK.
    void connected(const Client& client);
    // Runs before a PUBLISH is authorized. Returns false if it must wait for
    // Admission::on_credit().
    [[nodiscard]] bool before_publish(const Client& client, std::string_view topic);
    // Runs after the access rules. Returns true if the PUBLISH must wait for a certificate;
    // Admission::on_credit() then resumes it.
    [[nodiscard]] bool awaits_birth(const Client& client, const mqtt::MessageView& message);
    // Returns false if the page answers another handler's query.
    [[nodiscard]] bool take_page(const cluster::RetainedPage& page);
    // Runs once for each PUBLISH that has been passed on.
    void after_publish(const Client& client, const mqtt::MessageView& message);
    // Returns the value for mqtt::Origin::birth; empty if the message needs none or none is known.
    [[nodiscard]] std::string birth_of(const Client& client,
                                       const mqtt::MessageView& message) const;

    void forget(const Client& client) {
        if (!births_.empty()) births_.forget(client.key());
        if (!unkept_.empty()) unkept_.erase(client.key());
        if (client.slot() < connected_at_.size()) connected_at_[client.slot()] = {};
    }
    void end_turn(PublishDesk& publishes) {
        if (!certificates_.idle()) write_certificates(publishes);
        if (!reader_.idle()) read_certificates();
    }

  private:
    void write_certificates(PublishDesk& publishes);
    void read_certificates();
    [[nodiscard]] mqtt::WriterConnection connection_of(const Client& client) const;

    LoopContext& loop_;
    Admission& admission_;
    BirthCache births_;
    CertificateWriter certificates_{loop_};
    CertificateReader reader_{loop_, births_};
    // Lists the connections with a birth that was denied or not cached, whose data may thus be
    // newer than the certificates. The value is the birth's topic, or empty if there are several.
    std::map<ClientKey, std::string> unkept_;
    // Holds each slot's connect time, or 0 if the client connected while sparkplug.aware was off.
    std::vector<std::chrono::microseconds> connected_at_;
    bool active_ = false;
};

}  // namespace quorate::broker
