#include "broker/admin/rules_impact.h"

#include <chrono>
#include <vector>

#include <quorate/v1/inspect.pb.h>

namespace quorate::broker {
namespace {

// No further round begins after this: the change may be an urgent revocation.
constexpr std::chrono::seconds kImpactWithin{2};

// Adds what the nodes have counted, and the durable clients that they could not judge.
void add_trials(const std::vector<NodeAnswer>& answers, v1::AclReply& out,
                v1::SessionQuestion& durable) {
    for (const NodeAnswer& answer : answers) {
        v1::RulesTrialPart part;
        const bool read = answer.bytes.ok() && part.ParseFromString(*answer.bytes);
        if (!read || !part.counts().counted_all()) out.set_counted_all(false);
        if (!read) continue;
        out.set_subscriptions_ended(out.subscriptions_ended() +
                                    part.counts().subscriptions_ended());
        out.set_clients_affected(out.clients_affected() + part.counts().clients_affected());
        durable.mutable_client_ids()->MergeFrom(part.durable_clients());
    }
}

}  // namespace

void count_ended_subscriptions(const NodeAsker& nodes, const std::string& name,
                               const std::string& text, v1::AclReply& out) {
    const auto deadline = std::chrono::steady_clock::now() + kImpactWithin;
    const auto late = [deadline] { return std::chrono::steady_clock::now() >= deadline; };
    v1::NodeQuestion trial;
    trial.mutable_rules_trial()->set_name(name);
    trial.mutable_rules_trial()->set_text(text);
    v1::NodeQuestion lookup;
    v1::SessionQuestion& durable = *lookup.mutable_sessions();
    durable.set_subscriptions(true);
    out.set_counted_all(true);
    add_trials(nodes.ask_all(trial), out, durable);
    if (durable.client_ids().empty()) return;
    if (late()) return out.set_counted_all(false);

    auto& sessions = *trial.mutable_rules_trial()->mutable_sessions();
    for (const NodeAnswer& answer : nodes.ask_all(lookup)) {
        v1::ClientPage page;
        if (answer.bytes.ok() && page.ParseFromString(*answer.bytes))
            sessions.MergeFrom(page.clients());
    }
    if (sessions.size() < durable.client_ids_size()) out.set_counted_all(false);
    if (sessions.empty() || late()) return out.set_counted_all(false);
    add_trials(nodes.ask_all(trial), out, durable);
}

}  // namespace quorate::broker
