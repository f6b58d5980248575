#include "broker/admin/apply/stage_builder.h"

#include <algorithm>

#include <grpcpp/support/status.h>

#include "broker/admin/admin_answers.h"
#include "broker/admin/apply/ownership.h"
#include "broker/security/record_fingerprint.h"
#include "cluster/meta/definition_kinds.h"
#include "cluster/meta/queue_table.h"
#include "proto/base/bytes.h"
#include "proto/base/environment.h"
#include "proto/base/hash.h"
#include "proto/mqtt/tenant_record.h"

namespace quorate::broker {
namespace {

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
    const auto kind =
        std::ranges::find(cluster::kDefinitionKinds, name, &cluster::DefinitionKind::word);
    return kind != cluster::kDefinitionKinds.end() ? std::optional(kind->table) : std::nullopt;
}

// The time comes first, so that the oldest stages make room.
void begin_stage(uint64_t base, v1::Stage& stage) {
    const auto seconds = static_cast<uint64_t>(SystemClock().wall() / std::chrono::seconds(1));
    stage.set_id((seconds << 32U) | static_cast<uint32_t>(system_seed()));
    stage.set_base(base);
    stage.set_parts(0);
}

grpc::Status stage_overtaken() {
    return {grpc::StatusCode::ABORTED,
            "another apply or command has changed the cluster meanwhile; nothing was applied"};
}

grpc::Status stage_status(const Result<cluster::MetaAnswer>& answer) {
    if (!answer.ok()) return status_of(answer.error());
    Status made = cluster::refusal_in(*answer);
    if (made.ok()) return grpc::Status::OK;
    if (made.error().code == ErrorCode::Unavailable) return stage_overtaken();
    const bool too_large = answer->code == cluster::MetaCode::LimitExceeded && answer->why.empty();
    return change_status(Error{
        made.error().code,
        (too_large ? "the change is larger than a quarter of limits.memory_high_water, or " : "") +
            made.error().message + "; nothing was applied"});
}

std::string StageBuilder::judge(const Wanted& wanted) {
    constexpr uint32_t kConflictsListedMax = 100;
    v1::Stage& stage = *reply_.mutable_stage();
    const uint64_t fingerprint = fingerprint_of_settings(wanted, wanted.text);
    OverwriteVerdict verdict = judge_overwrite(
        last_writer(wanted, staging_.writer_of(wanted.kind, wanted.name)),
        {stage.options().owner(), stage.options().force(),
         wanted.stored == wanted.text ? fingerprint
                                      : fingerprint_of_settings(wanted, wanted.stored),
         fingerprint});
    if (!verdict.conflict.empty()) {
        stage.set_conflicts(stage.conflicts() + 1);
        if (stage.conflicts() <= kConflictsListedMax) {
            v1::ApplyReply::Conflict& conflict = *reply_.add_conflicts();
            const cluster::DefinitionKind& kind = *cluster::kind_of(wanted.kind, wanted.name);
            conflict.set_kind(kind.word);
            conflict.set_name(std::string(kind.name_in(wanted.name)));
            conflict.set_why(verdict.conflict);
        }
    }
    return wanted.text.empty() || wanted.leaves ? std::string() : std::move(verdict.writer);
}

void StageBuilder::require(cluster::RecordKind kind, std::string_view name,
                           cluster::IfRevision if_revision) {
    if (if_revision)
        list_.add({kind, name, staging_.writer_of(kind, name), true, {}, 0, if_revision});
}

void StageBuilder::add(const Wanted& wanted) {
    const bool keeps = wanted.stored == wanted.text;
    const bool refers = !keeps && allows(list_.read().level, cluster::Feature::Revisions);
    const std::string writer = judge(wanted);
    push({wanted.kind,
          wanted.name,
          writer,
          keeps,
          wanted.text,
          wanted.stored.empty() ? 0 : hash64(wanted.stored),
          {},
          refers ? wanted.tenants : ""});
}

void StageBuilder::add(const ConnectorSwitch::Entry& connector) {
    constexpr auto kKind = cluster::RecordKind::Connector;
    const std::string writer =
        judge({kKind, connector.name, connector.stored_text, connector.wanted_text});
    push(
        {kKind, connector.name, writer, connector.record.empty(), connector.record, connector.was});
}

void StageBuilder::push(cluster::RecordChange change) {
    if (change.keeps && change.writer == staging_.writer_of(change.kind, change.name)) return;
    if (change.keeps) change.text = {};
    list_.add(change);
}

void StageBuilder::forget_removed(cluster::RecordKind kind) {
    constexpr std::size_t kForgottenMax = 50'000;
    if (list_.read().rules == nullptr) return;
    staging_.scan_writers(kind, [&](std::string_view name, std::string_view writer) {
        const cluster::DefinitionKind* const described = cluster::kind_of(kind, name);
        const bool exists =
            described != nullptr && described->defines(name, list_.read().text_of(kind, name));
        if (!exists && read_writer(writer).owner == reply_.stage().options().owner())
            push({kind, name, "", true});
        return changes().size() < kForgottenMax;
    });
}

grpc::Status StageBuilder::send() {
    constexpr std::size_t kPartBytes = 512U << 10U;
    v1::Stage& stage = *reply_.mutable_stage();
    const bool dry_run = stage.options().dry_run();
    if (!dry_run && refused()) return grpc::Status::OK;
    // A leader of an older release could not even read the condition.
    const auto conditional =
        std::ranges::find_if(changes(), &cluster::RecordChange::needs_revisions);
    if (conditional != changes().end() && !allows(list_.read().level, cluster::Feature::Revisions))
        return stage_status(list_.read().rehearse({conditional, 1}));
    for (auto next = changes().begin(); next != changes().end();) {
        cluster::StageChanges part{stage.id(), stage.base(), stage.parts(), 0, {}};
        for (std::size_t bytes = 0; next != changes().end() && bytes < kPartBytes; ++next) {
            bytes += next->name.size() + next->writer.size() + next->text.size();
            part.changes.push_back(*next);
        }
        if (grpc::Status sent = stage_status(target_.definitions.stage(std::move(part), dry_run));
            !sent.ok())
            return sent;
        stage.set_parts(stage.parts() + 1);
    }
    return grpc::Status::OK;
}

}  // namespace quorate::broker
