#include "broker/connector/bridge/bridge.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "broker/connector/bridge/checker.h"
#include "broker/connector/bridge/core/mapping.h"
#include "broker/connector/bridge/runner.h"
#include "broker/connector/definition/definition.h"
#include "proto/base/environment.h"

namespace quorate::broker::connector {
namespace bridge {
namespace {

class BridgeDriver final : public Driver {
  public:
    explicit BridgeDriver(BridgeSettings settings) : settings_(std::move(settings)) {}

    SessionPlan plan() const override {
        const Options& options = settings_.options;
        const auto least = settings_.persist_qos0 ? mqtt::QoS::AtLeastOnce : mqtt::QoS::AtMostOnce;
        SessionPlan out;
        for (const Rule& rule : distinct_filters(options.out)) {
            out.subscriptions.push_back(
                {rule.filter, std::max(least, std::min(rule.qos, options.limits.max_qos)),
                 rule.retained ? mqtt::RetainHandling::SendIfNew
                               : mqtt::RetainHandling::DoNotSend});
        }
        // Messages keep leaving while the acknowledgements of earlier ones are committed.
        out.window = static_cast<uint16_t>(std::clamp(4 * options.limits.in_flight, 64U, 16'384U));
        if (!options.local_state_topic.empty()) {
            mqtt::Message& will = out.will.emplace();
            will.topic = options.local_state_topic;
            will.payload.push_back('0');
            will.qos = mqtt::QoS::AtLeastOnce;
            will.retain = true;
        }
        return out;
    }

    std::string target() const override {
        std::string out;
        for (const Endpoint& endpoint : settings_.endpoints)
            out.append(out.empty() ? "" : ", ").append(endpoint.text());
        return out;
    }

    std::vector<std::string> remote_filters() const override {
        std::vector<std::string> out;
        for (Rule& rule : remote_subscriptions(settings_.options))
            out.push_back(std::move(rule.filter));
        return out;
    }

    std::vector<std::string> output_filters() const override {
        return echo_filters(settings_.options);
    }

    void run(const RunContext& context) const override {
        Options options = settings_.options;
        options.seed = system_seed();
        if (options.client_id.empty()) {
            options.client_id =
                default_client_id(context.session.info().cluster, context.settings.name);
        }
        if (context.partition == 0) {
            options.retired_filters = context.retired_filters;
        } else {
            options.client_id += fmt::format("-{}", context.partition);
            options.in.clear();
        }
        Runner(settings_, options, context).run();
    }

    Result<std::string> test(const Secrets& secrets, const Interrupt& interrupt) const override {
        return check_bridge(settings_, target(), secrets, interrupt);
    }

  private:
    const BridgeSettings settings_;
};

}  // namespace
}  // namespace bridge

std::unique_ptr<Driver> read_bridge(Section& connector, const Settings& settings) {
    return std::make_unique<bridge::BridgeDriver>(
        bridge::read_bridge_settings(connector, settings));
}

}  // namespace quorate::broker::connector
