#include "broker/admin/apply/stage_builder.h"

#include <grpcpp/support/status.h>

#include "broker/admin/admin_answers.h"
#include "broker/admin/apply/ownership.h"
#include "broker/security/record_fingerprint.h"
#include "cluster/meta/queue_table.h"
#include "proto/base/bytes.h"
#include "proto/base/environment.h"
#include "proto/base/hash.h"
#include "proto/mqtt/tenant_record.h"

namespace quorate::broker {
namespace {

const char* kind_name(cluster::RecordKind kind) {
    if (kind == cluster::RecordKind::User) return "user";
    return kind == cluster::RecordKind::Rules ? "acl" : "connector";
}

bool is_tenant_tombstone(std::string_view name, std::string_view text) {
    if (!name.starts_with(mqtt::kTenantKeyPrefix)) return false;
    const auto tenant = mqtt::parse_tenant(name, text);
    return text == mqtt::kForgetTenant || (tenant && tenant->removed);
}

// The upgrade to level 18 gives a tenant its mark, and that is no command which has changed it.
std::string last_writer(const StageBuilder::Wanted& wanted, std::string_view writer) {
    auto tenant = wanted.kind == cluster::RecordKind::User && !writer.empty()
                      ? mqtt::parse_tenant(wanted.name, wanted.stored)
                      : std::nullopt;
    if (!tenant) return std::string(writer);
    tenant->access = mqtt::TenantAccess::Unmarked;
    const RecordWriterNote last = read_writer(writer);
    if (last.fingerprint != fingerprint_of(wanted.kind, mqtt::tenant_text(*tenant)))
        return std::string(writer);
    std::string marked;
    RecordWriter(marked).u64(fingerprint_of(wanted.kind, wanted.stored));
    return marked.append(last.owner);
}

// To confirm a queue's policy changes no setting, so it must not conflict with the next apply.
uint64_t fingerprint_of_settings(const StageBuilder::Wanted& wanted, std::string_view text) {
    if (wanted.kind == cluster::RecordKind::User && is_tenant_tombstone(wanted.name, text))
        return 0;
    auto queue = wanted.kind == cluster::RecordKind::User
                     ? cluster::QueueRecord::parse(wanted.name, text)
                     : std::nullopt;
    if (!queue) return fingerprint_of(wanted.kind, text);
    queue->settings.chosen = false;
    return fingerprint_of(wanted.kind, queue->text());
}

}  // namespace

std::optional<cluster::RecordKind> kind_named(std::string_view name) {
    using enum cluster::RecordKind;
    if (name == "tenant" || name == "queue") return User;  // `meta` keeps them beside the users
    for (const cluster::RecordKind kind : {User, Rules, Connector}) {
        if (name == kind_name(kind)) return kind;
    }
    return std::nullopt;
}

// The time comes first, so that the oldest stages make room.
void begin_stage(uint64_t base, v1::Stage& stage) {
    const auto seconds = static_cast<uint64_t>(SystemClock().wall() / std::chrono::seconds(1));
    stage.set_id((seconds << 32U) | static_cast<uint32_t>(system_seed()));
    stage.set_base(base);
    stage.set_parts(0);
}

grpc::Status stage_status(const Result<cluster::MetaCode>& code) {
    if (!code.ok()) return status_of(code.error());
    if (*code == cluster::MetaCode::Applied) return grpc::Status::OK;
    if (*code == cluster::MetaCode::Stale)
        return {grpc::StatusCode::ABORTED,
                "another apply or command has changed the cluster meanwhile; nothing was applied"};
    if (*code == cluster::MetaCode::LimitExceeded)
        return {grpc::StatusCode::FAILED_PRECONDITION,
                "the cluster would have more than 2,000,000 users, 64 ACL lists or 256 connectors, "
                "or 50,000 tenants, or the change is larger than a quarter of "
                "limits.memory_high_water"};
    if (*code == cluster::MetaCode::Exists)
        return {grpc::StatusCode::FAILED_PRECONDITION,
                "the prefixes of two tenants would overlap; nothing was applied"};
    return {grpc::StatusCode::FAILED_PRECONDITION, to_string(*code)};
}

std::string StageBuilder::judge(const Wanted& wanted) {
    constexpr uint32_t kConflictsListedMax = 100;
    v1::Stage& stage = *reply_.mutable_stage();
    const uint64_t fingerprint = fingerprint_of_settings(wanted, wanted.text);
    OverwriteVerdict verdict = judge_overwrite(
        last_writer(wanted, staging_->writer_of(wanted.kind, wanted.name)),
        {stage.options().owner(), stage.options().force(),
         wanted.stored == wanted.text ? fingerprint
                                      : fingerprint_of_settings(wanted, wanted.stored),
         fingerprint});
    if (!verdict.conflict.empty()) {
        stage.set_conflicts(stage.conflicts() + 1);
        if (stage.conflicts() <= kConflictsListedMax) {
            v1::ApplyReply::Conflict& conflict = *reply_.add_conflicts();
            // The key of a tenant or a queue is `#KIND NAME`.
            const bool keyed =
                wanted.kind == cluster::RecordKind::User && wanted.name.starts_with('#');
            const std::size_t blank = wanted.name.find(' ');
            conflict.set_kind(keyed ? std::string(wanted.name.substr(1, blank - 1))
                                    : kind_name(wanted.kind));
            conflict.set_name(std::string(wanted.name.substr(keyed ? blank + 1 : 0)));
            conflict.set_why(verdict.conflict);
        }
    }
    return wanted.text.empty() || wanted.leaves ? std::string() : std::move(verdict.writer);
}

void StageBuilder::add(const Wanted& wanted) {
    const std::string writer = judge(wanted);
    push({wanted.kind, wanted.name, writer, wanted.stored == wanted.text, wanted.text,
          wanted.stored.empty() ? 0 : hash64(wanted.stored)});
}

void StageBuilder::add(const ConnectorSwitch::Entry& connector) {
    constexpr auto kKind = cluster::RecordKind::Connector;
    const std::string writer =
        judge({kKind, connector.name, connector.stored_text, connector.wanted_text});
    push(
        {kKind, connector.name, writer, connector.record.empty(), connector.record, connector.was});
}

void StageBuilder::push(cluster::StagedChange change) {
    if (change.keeps && change.writer == staging_->writer_of(change.kind, change.name)) return;
    if (change.keeps) change.text = {};
    for (std::string_view* text : {&change.name, &change.writer, &change.text})
        *text = texts_.emplace_back(*text);
    changes_.push_back(change);
}

void StageBuilder::forget_removed(cluster::RecordKind kind) {
    constexpr std::size_t kForgottenMax = 50'000;
    const cluster::BrokerRecords records = target_.definitions.records();
    const auto& texts = kind == cluster::RecordKind::Rules ? records.rules : records.connectors;
    if (texts == nullptr) return;
    staging_->scan_writers(kind, [&](std::string_view name, std::string_view writer) {
        const std::string* const beside_users = records.users->find(name);
        const bool exists =
            kind == cluster::RecordKind::User
                ? beside_users != nullptr && !is_tenant_tombstone(name, *beside_users)
                : texts->contains(name);
        if (!exists && read_writer(writer).owner == reply_.stage().options().owner())
            push({kind, name, "", true});
        return changes_.size() < kForgottenMax;
    });
}

grpc::Status StageBuilder::send() {
    constexpr std::size_t kPartBytes = 512U << 10U;
    v1::Stage& stage = *reply_.mutable_stage();
    if (stage.options().dry_run() || refused()) return grpc::Status::OK;
    for (auto next = changes_.begin(); next != changes_.end();) {
        cluster::StageChanges part{stage.id(), stage.base(), stage.parts(), 0, {}};
        for (std::size_t bytes = 0; next != changes_.end() && bytes < kPartBytes; ++next) {
            bytes += next->name.size() + next->writer.size() + next->text.size();
            part.changes.push_back(*next);
        }
        if (grpc::Status sent = stage_status(target_.definitions.stage(std::move(part)));
            !sent.ok())
            return sent;
        stage.set_parts(stage.parts() + 1);
    }
    return grpc::Status::OK;
}

}  // namespace quorate::broker
