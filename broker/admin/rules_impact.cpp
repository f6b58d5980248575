#include "broker/admin/rules_impact.h"

#include <algorithm>
#include <chrono>
#include <utility>
#include <vector>

#include "broker/inspect/requests.h"
#include "proto/mqtt/cut_text.h"

namespace quorate::broker {
namespace {

// No further round begins after this: the change may be an urgent revocation.
constexpr std::chrono::seconds kImpactWithin{2};
constexpr int kEndedListedMax = 1000;
constexpr std::size_t kEndedTextBytesMax = 512;

// Cuts between characters: protobuf rejects a whole message for one string of invalid UTF-8.
std::string_view cut_for_listing(std::string_view text) {
    std::size_t size = std::min(text.size(), kEndedTextBytesMax);
    while (size > 0 && size < text.size() && (text[size] & 0xC0) == 0x80)
        --size;
    return text.substr(0, size);
}

// Adds what the nodes have counted, and the durable clients that they could not judge.
void add_trials(const Answers<v1::RulesTrialPart>& answers, v1::AclReply& out,
                v1::SessionQuestion& durable) {
    if (!answers.missing.empty()) out.set_counted_all(false);
    for (const auto& [node, part] : answers.parts) {
        if (!part.counts().counted_all()) out.set_counted_all(false);
        if (part.counts().opens_all_topics()) out.set_opens_all_topics(true);
        out.set_subscriptions_ended(out.subscriptions_ended() +
                                    part.counts().subscriptions_ended());
        out.set_clients_affected(out.clients_affected() + part.counts().clients_affected());
        for (const v1::EndedSubscription& each : part.counts().subscriptions())
            list_ended_subscription(each.client_id(), each.user(), each.filter(), out);
        out.set_clients_gaining(out.clients_gaining() + part.counts().clients_gaining());
        out.set_clients_losing(out.clients_losing() + part.counts().clients_losing());
        for (const v1::ChangedRights& each : part.counts().rights())
            list_changed_rights(each, out);
        for (const std::string& each : part.counts().warnings()) {
            if (!std::ranges::contains(out.warnings(), each)) out.add_warnings(each);
        }
        durable.mutable_client_ids()->MergeFrom(part.durable_clients());
    }
}

}  // namespace

void list_ended_subscription(std::string_view client_id, std::string_view user,
                             std::string_view filter, v1::AclReply& out) {
    using Key = std::pair<std::string_view, std::string_view>;
    const Key key(cut_for_listing(client_id), cut_for_listing(filter));
    const auto before = [](const Key& added, const v1::EndedSubscription& each) {
        return added < Key(each.client_id(), each.filter());
    };
    auto& list = *out.mutable_subscriptions();
    const auto at = std::upper_bound(list.begin(), list.end(), key, before) - list.begin();
    if (at >= kEndedListedMax) return;
    if (list.size() == kEndedListedMax) list.RemoveLast();
    v1::EndedSubscription& ended = *list.Add();
    ended.set_client_id(std::string(key.first));
    ended.set_user(std::string(cut_for_listing(user)));
    ended.set_filter(std::string(key.second));
    std::rotate(list.pointer_begin() + at, list.pointer_end() - 1, list.pointer_end());
}

void list_changed_rights(v1::ChangedRights entry, v1::AclReply& out) {
    // With 16 texts in each entry, the whole list stays below 3 MB.
    constexpr std::size_t kRightBytesMax = 100;
    entry.set_client_id(std::string(cut_for_listing(entry.client_id())));
    entry.set_user(std::string(cut_for_listing(entry.user())));
    for (auto* const texts : {entry.mutable_gains(), entry.mutable_loses()}) {
        for (std::string& text : *texts)
            text = mqtt::cut_text(text, kRightBytesMax);
    }
    auto& list = *out.mutable_rights();
    const auto before = [](const std::string& added, const v1::ChangedRights& each) {
        return added < each.client_id();
    };
    const auto at =
        std::upper_bound(list.begin(), list.end(), entry.client_id(), before) - list.begin();
    if (at >= kEndedListedMax) return;
    if (list.size() == kEndedListedMax) list.RemoveLast();
    list.Add(std::move(entry));
    std::rotate(list.pointer_begin() + at, list.pointer_end() - 1, list.pointer_end());
}

void count_ended_subscriptions(const NodeAsker& nodes, const RulesChanges& changes,
                               v1::AclReply& out) {
    try_rules_on_nodes(nodes, changes, {}, out);
}

void try_rules_on_nodes(const NodeAsker& nodes, const RulesChanges& changes,
                        const v1::RulesTrialQuestion& asked, v1::AclReply& out) {
    const auto deadline = std::chrono::steady_clock::now() + kImpactWithin;
    const auto late = [deadline] { return std::chrono::steady_clock::now() >= deadline; };
    v1::RulesTrialQuestion question = asked;
    if (!changes.empty()) {
        question.set_name(changes.begin()->first);
        question.set_text(changes.begin()->second);
        question.mutable_more()->insert(std::next(changes.begin()), changes.end());
    }
    v1::SessionQuestion durable;
    durable.set_subscriptions(true);
    out.set_counted_all(true);
    add_trials(nodes.ask_all<requests::TryRules>(question), out, durable);
    if (durable.client_ids().empty()) return;
    if (late()) return out.set_counted_all(false);

    auto& sessions = *question.mutable_sessions();
    const auto found = nodes.ask_all<requests::FindSessions>(durable);
    for (const auto& [node, page] : found.parts)
        sessions.MergeFrom(page.clients());
    if (sessions.size() < durable.client_ids_size()) out.set_counted_all(false);
    if (sessions.empty() || late()) return out.set_counted_all(false);
    add_trials(nodes.ask_all<requests::TryRules>(question), out, durable);
}

}  // namespace quorate::broker
