#include "broker/security/audit_trail.h"

#include <utility>

#include "broker/config/option_list.h"
#include "proto/base/hash.h"
#include "proto/base/url_text.h"

namespace quorate::broker {

Status AuditTrail::open(const AuditOptions& options, const Log& log) {
    auto opened = AuditLog::open(options, log);
    if (!opened.ok()) return Error{opened.error().code, "audit.file: " + opened.error().message};
    audit_ = std::move(opened).value();
    return {};
}

void AuditTrail::note_act(const char* act, std::string on, std::string result) const {
    if (audit_ == nullptr) return;
    AuditEntry entry;
    entry.act = act;
    entry.on = std::move(on);
    entry.result = std::move(result);
    audit_->note(std::move(entry));
}

void AuditTrail::note_options(const Config& before, const Config& after) const {
    if (audit_ == nullptr) return;
    for (const OptionRow& row : option_rows()) {
        if (same_option(row, before, after)) continue;
        AuditEntry entry;
        entry.act = "option";
        entry.on = row.path;
        entry.result = "changed";
        entry.before = value_text(row, before);
        entry.after = value_text(row, after);
        audit_->note(std::move(entry));
    }
}

void AuditTrail::note_admin(const AdminAct& act) const {
    // Whoever reaches the service can be refused as often as he likes; his port is another each
    // time.
    const std::string_view host = act.peer.substr(0, act.peer.rfind(':'));
    if (!act.admitted && !audit_->due(hash64(host, hash64(act.act)))) return;
    AuditEntry entry;
    entry.act = act.act;
    entry.who = act.who;
    entry.from = act.peer;
    entry.on = without_url_paths(act.on);  // It may name a listener.
    entry.result = act.answer;
    entry.before = act.before;
    entry.after = act.after;
    audit_->note(std::move(entry), act.admitted ? AuditSide::Operator : AuditSide::Client);
}

}  // namespace quorate::broker
