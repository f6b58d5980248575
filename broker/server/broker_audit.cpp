// The broker's part of what others are told of its work: the audit log, of what administrators do
// and this node does itself, and the receiver of traces.
#include <utility>

#include "broker/config/option_list.h"
#include "broker/server/broker.h"
#include "broker/server/settings.h"
#include "proto/base/hash.h"

namespace quorate::broker {

// The data directory is there by now, and nobody else's.
std::optional<Broker::Failure> Broker::open_audit() {
    if (!config_.audit.enabled) return std::nullopt;
    auto opened = AuditLog::open(audit_options(config_), log_.as("audit"));
    if (!opened.ok()) return Failure{2, "audit.file: " + opened.error().message};
    audit_ = std::move(opened).value();
    note_act("start", node_name(config_), "version " + build_.version);
    return std::nullopt;
}

std::optional<Broker::Failure> Broker::open_spans() {
    const TracingConfig& from = config_.tracing;
    if (from.target.empty()) return std::nullopt;
    auto opened = SpanExporter::open(
        {{from.target, from.ca, from.cert, from.key}, node_name(config_), build_.version},
        log_.as("tracing"));
    if (!opened.ok()) return Failure{2, "tracing: " + opened.error().message};
    spans_ = std::move(opened).value();
    return std::nullopt;
}

void Broker::note_act(const char* act, std::string on, std::string result) const {
    if (audit_ == nullptr) return;
    AuditEntry entry;
    entry.act = act;
    entry.on = std::move(on);
    entry.result = std::move(result);
    audit_->note(std::move(entry));
}

void Broker::note_options(const Config& before) const {
    if (audit_ == nullptr) return;
    for (const OptionRow& row : option_rows()) {
        if (same_option(row, before, config_)) continue;
        AuditEntry entry;
        entry.act = "option";
        entry.on = row.path;
        entry.result = "changed";
        entry.before = value_text(row, before);
        entry.after = value_text(row, config_);
        if (entry.on == "auth.jwt.keys") {  // the query of a URL may hold a secret
            for (std::string* text : {&entry.before, &entry.after})
                *text = text->substr(0, text->find('?'));
        }
        audit_->note(std::move(entry));
    }
}

void Broker::note_admin(const AdminAct& act) const {
    // Whoever reaches the service can be refused as often as he likes; his port is another each
    // time.
    const std::string_view host = act.peer.substr(0, act.peer.rfind(':'));
    if (!act.admitted && !audit_->due(hash64(host, hash64(act.act)))) return;
    AuditEntry entry;
    entry.act = act.act;
    entry.who = act.who;
    entry.from = act.peer;
    entry.on = act.on;
    entry.result = act.answer;
    entry.before = act.before;
    entry.after = act.after;
    audit_->note(std::move(entry), act.admitted ? AuditSide::Operator : AuditSide::Client);
}

}  // namespace quorate::broker
