#include "broker/inspect/client_history_reader.h"

#include <array>
#include <string_view>

#include <quorate/v1/diagnostics.pb.h>

#include <fmt/chrono.h>
#include <fmt/format.h>

#include "broker/admin/readable.h"
#include "broker/inspect/inspected.h"
#include "broker/inspect/session_fields.h"

namespace quorate::broker {
namespace {

std::string event_time_text(std::chrono::milliseconds at) {
    return fmt::format("{:%Y-%m-%dT%H:%M:%S}.{:03}Z", fmt::gmtime(at.count() / 1000),
                       at.count() % 1000);
}

std::string close_reason_text(const CloseCause& cause) {
    std::string text = cause.text != nullptr ? cause.text : "";
    if (cause.kind == CloseKind::TransportClosed) return text;
    if (cause.kind == CloseKind::ClientDisconnect) return "the client sent DISCONNECT";
    if (cause.kind == CloseKind::TakenOver && cause.reason == mqtt::ReasonCode::SessionTakenOver)
        text = "session taken over by a connection with the same client ID, or deleted";
    // A refusal by a limit has only the option's name.
    if (text.starts_with("limits.") || text.starts_with("auth."))
        text = "a limit was reached; see " + text;
    const std::string code = mqtt::describe(cause.reason);
    return text.empty() ? code : fmt::format("{}: {}", code, text);
}

}  // namespace

void add_client_events(const ClientHistory& history, const std::string& client_id,
                       v1::ClientHistoryReply& out) {
    constexpr std::array kKinds{"connect", "refused", "disconnect"};
    for (const ClientHistory::Event& event : history.events_of(history.key_of(client_id))) {
        v1::ClientEvent& added = *out.add_events();
        added.set_at(event_time_text(event.at));
        added.set_what(kKinds.at(static_cast<std::size_t>(event.kind)));
        added.set_address(event.peer.text());
        added.set_user(shown_user(event.user));
        if (event.kind != ClientHistory::Kind::Connect)
            added.set_reason(close_reason_text(event.cause));
    }
}

Result<v1::ClientHistoryReply> requests::ListClientEvents::answer(InspectedNode& node,
                                                                  const std::string& client_id) {
    v1::ClientHistoryReply reply;
    add_client_events(node.status.client_history, client_id, reply);
    if (const auto denied = node.status.denied_clients.find(client_id)) {
        const Denials& last = denied->denials;
        v1::ClientEvent& added = *reply.add_events();
        added.set_at(event_time_text(last.at));
        added.set_what("denied");
        added.set_address(denied->peer.text());
        added.set_user(shown_user(denied->user));
        added.set_reason(readable(fmt::format("{} ({}); {} in all", last.topic, last.rule,
                                              last.publishes + last.subscriptions)));
    }
    return reply;
}

}  // namespace quorate::broker
