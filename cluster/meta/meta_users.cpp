// What the brokers keep here by name. Every command that changes it ends in change_users() or
// change_records(), and apply() takes back what a refused one has done.
#include <algorithm>
#include <array>
#include <ranges>

#include <fmt/format.h>

#include "cluster/meta/meta_state.h"
#include "cluster/meta/tenant_changes.h"
#include "cluster/meta/tenant_table.h"
#include "cluster/meta/user_tombstones.h"
#include "cluster/mutants.h"
#include "proto/base/hash.h"
#include "storage/state_store.h"

namespace quorate::cluster {
namespace {

// A copy, because what was published stays as it is.
template <typename T>
// style-exempt(shared_ptr): see BrokerRecords.
T& copied(std::shared_ptr<const T>& shared) {
    // style-exempt(shared_ptr): the same.
    auto changed = std::make_shared<T>(*shared);
    shared = changed;
    return *changed;
}

MetaRefusal too_many(DefinitionId id) {
    return {MetaCode::LimitExceeded, kind_of(id).too_many};
}

MetaRefusal too_large(const DefinitionKind* kind, std::string_view key) {
    if (kind == nullptr) return {MetaCode::LimitExceeded};
    return {MetaCode::LimitExceeded,
            fmt::format("the {} \"{:.256}\" exceeds the limit of {} KiB{}", kind->noun,
                        kind->name_in(key), kind->bytes_max >> 10U,
                        kind->id == DefinitionId::Acl ? "; split it" : "")};
}

MetaRefusal check_size(const RecordChange& change) {
    const DefinitionKind* const kind = kind_of(change.kind, change.name);
    const bool fits = std::max(change.name.size(), change.writer.size()) <= kMetaTextMax &&
                      change.text.size() <= (kind != nullptr ? kind->bytes_max : kMetaTextMax);
    return fits ? MetaRefusal() : too_large(kind, change.name);
}

MetaRefusal check_revision(const BrokerRecords& records, const RecordChange& change) {
    const DefinitionKind* const kind = kind_of(change.kind, change.name);
    if (!change.if_revision) return {};
    if (kind == nullptr) return {MetaCode::Invalid};
    if (!allows(records.level, Feature::Revisions))
        return {MetaCode::TooOld,
                "a condition on a revision requires feature level 18; finish the upgrade of all "
                "nodes first"};
    const uint64_t present = records.revision_of(change.kind, change.name);
    const uint64_t wanted = *change.if_revision;
    if (wanted == kAnyRevision ? present != 0 : present == wanted) return {};
    std::string expected = wanted == 0 ? "none" : fmt::format("revision {}", wanted);
    if (wanted == kAnyRevision) expected = "one";
    return {MetaCode::Conflict,
            fmt::format("revision conflict: {} \"{}\" {}, but the request expects {}", kind->noun,
                        kind->name_in(change.name),
                        present == 0 ? "does not exist" : fmt::format("has revision {}", present),
                        expected)};
}

// Whether the record is still what the change was made of.
bool is_as_read(const BrokerRecords& records, const RecordChange& change) {
    const std::string_view stored = records.text_of(change.kind, change.name);
    if (change.was && change.was != (stored.empty() ? 0 : hash64(stored))) return false;
    // The same name may have come and gone since.
    return change.kind != RecordKind::Connector || !stored.empty() || change.text.empty() ||
           !records.revisions->started() ||
           connector_revision(change.text) >= records.revisions->next(DefinitionId::Connector, 0);
}

MetaRefusal check_named_tenants(const UserTable& after, const RecordChange& change) {
    for (const auto name : std::views::split(change.tenants, ' ')) {
        const std::string why = why_tenant_is_unnamed(after, std::string_view(name));
        if (!why.empty()) return {MetaCode::Invalid, fmt::format("{}: {}", change.name, why)};
    }
    return {};
}

RecordChange change_of_rules(const TextChange& change) {
    return {RecordKind::Rules, change.name, {}, false, change.text.value_or(""), std::nullopt};
}

}  // namespace

MetaAnswer MetaState::rehearse(BrokerRecords records, std::span<const RecordChange> changes) {
    storage::StateBatch unused;
    MetaState trial;
    trial.cluster_.feature_level = records.level;
    trial.records_ = std::move(records);
    if (trial.records_.rules == nullptr) trial.records_.rules = published<MetaRules>();
    if (!trial.counts()) copied(trial.records_.revisions).start(unused);
    MetaAnswer answer;
    answer.take(trial.change_records(changes));
    return answer;
}

MetaRefusal MetaState::change_users(std::span<const TextChange> changes) {
    const UserTable& users = *records_.users;
    const bool buries = has(Feature::ClosedRights);
    TenantChanges of_tenants(users, cluster_.feature_level, counts());
    for (const TextChange& change : changes) {
        if (change.name.empty()) return {MetaCode::Invalid};
        const std::size_t name_bytes =
            change.name.size() -
            (buries && change.name.starts_with(kRemovedKeyPrefix) ? kRemovedKeyPrefix.size() : 0);
        if (std::max(name_bytes, change.text.value_or("").size()) > kTextMax)
            return too_large(kind_of(RecordKind::User, change.name), change.name);
        if (MetaRefusal refused = of_tenants.add(change)) return refused;
    }
    changes = of_tenants.finish();
    const UserTombstones tombstones(users, buries ? changes : std::span<const TextChange>());
    if (buries) changes = tombstones.all_changes();
    UserTable next = users.with(changes);
    if (MetaRefusal refused = of_tenants.check(next)) return refused;
    const std::size_t apart =
        (has(Feature::Fleets) ? next.user_count() : 0) + (buries ? next.removed_count() : 0);
    const std::size_t tenants =
        has(Feature::Tenants) && next.tenants() != nullptr ? next.tenants()->size() : 0;
    if (apart > kind_of(DefinitionId::User).count_max) return too_many(DefinitionId::User);
    if (tenants > kind_of(DefinitionId::Tenant).count_max) return too_many(DefinitionId::Tenant);
    // Before the counting, two nodes could each add the last queue.
    if (counts() && next.queues()->all().size() > std::max(kind_of(DefinitionId::Queue).count_max,
                                                           users.queues()->all().size()))
        return too_many(DefinitionId::Queue);
    if (next.size() - apart - tenants > kOtherNamesMax) return {MetaCode::LimitExceeded};
    for (const TextChange& change : changes)
        changed_.users.emplace_back(change.name);
    records_.users = published(std::move(next));
    return {};
}

MetaRefusal MetaState::change_texts(DefinitionId id, std::span<const RecordChange> changes) {
    const bool of_rules = id == DefinitionId::Acl;
    MetaTexts* texts = nullptr;
    for (const RecordChange& change : changes) {
        if (change.keeps || change.kind != kind_of(id).table) continue;
        if (change.name.empty()) return {MetaCode::Invalid};
        if (MetaRefusal refused = check_size(change)) return refused;
        if (texts == nullptr) texts = &copied(of_rules ? records_.rules : records_.connectors);
        (of_rules ? changed_.rules : changed_.connectors).emplace(change.name);
        texts->erase(std::string(change.name));
        if (!change.text.empty()) texts->emplace(change.name, change.text);
    }
    return texts != nullptr && texts->size() > kind_of(id).count_max ? too_many(id) : MetaRefusal();
}

MetaRefusal MetaState::change_records(std::span<const RecordChange> changes) {
    const BrokerRecords before = records();
    std::vector<TextChange> users;
    for (const RecordChange& change : changes) {
        if (MetaRefusal refused = check_revision(before, change)) return refused;
    }
    for (const RecordChange& change : changes) {
        if (change.keeps) continue;
        if (!is_as_read(before, change)) return {MetaCode::Stale};
        if (change.kind == RecordKind::User) users.push_back(change.text_change());
        if (change.same_revision && change.kind == RecordKind::User && is_user(change.name))
            changed_.uncounted.emplace(change.name);
    }
    for (const DefinitionId id : {DefinitionId::Acl, DefinitionId::Connector}) {
        if (MetaRefusal refused = change_texts(id, changes)) return refused;
    }
    if (MetaRefusal refused = users.empty() ? MetaRefusal() : change_users(users)) return refused;
    for (const RecordChange& change : changes) {
        if (MetaRefusal refused = check_named_tenants(*records_.users, change)) return refused;
    }
    return {};
}

void MetaState::count_revisions(const BrokerRecords& before, storage::StateBatch& batch) {
    std::vector<Revisions::Step> steps;
    const auto add = [&](RecordKind table, const auto& keys) {
        for (const std::string_view key : keys) {
            const Revisions::Step step{kind_of(table, key), key, before.text_of(table, key),
                                       records_.text_of(table, key)};
            if (step.kind != nullptr && step.before != step.after) steps.push_back(step);
        }
    };
    std::set<std::string_view> users(changed_.users.begin(), changed_.users.end());
    for (const std::string& name : changed_.uncounted) {
        if (before.users->contains(name) && records_.users->contains(name)) users.erase(name);
    }
    add(RecordKind::User, users);
    add(RecordKind::Rules, changed_.rules);
    add(RecordKind::Connector, changed_.connectors);
    if (!steps.empty()) copied(records_.revisions).count(steps, batch);
}

void MetaState::on(const ChangeDefinitions& body, MetaAnswer& answer, storage::StateBatch& batch) {
    if (!has(Feature::Revisions)) return answer.take({MetaCode::TooOld});
    if (!counts()) copied(records_.revisions).start(batch);
    answer.take(change_records(body.changes));
}

void MetaState::on(const ChangeUsers& body, MetaAnswer& answer) {
    answer.code = has(Feature::Fleets) ? change_users(body.changes).code : MetaCode::TooOld;
}

void MetaState::on(const PutUser& body, MetaAnswer& answer) {
    answer.code = change_users(std::array{TextChange{body.name, body.text}}).code;
}

void MetaState::on(const ReplaceUser& body, MetaAnswer& answer) {
    const std::string* const found = users()->find(body.name);
    if (found == nullptr || hash64(*found) != body.was) return answer.take({MetaCode::Stale});
    on(PutUser{body.name, body.text}, answer);
}

void MetaState::on(const RemoveUser& body, MetaAnswer& answer) {
    if (!users()->contains(body.name)) return answer.take({MetaCode::NotFound});
    answer.code = change_users(std::array{TextChange{body.name, std::nullopt}}).code;
}

void MetaState::on(const PutRules& body, MetaAnswer& answer) {
    if (body.text.empty()) return answer.take({MetaCode::Invalid});
    answer.code = change_records(std::array{change_of_rules({body.name, body.text})}).code;
}

void MetaState::on(const RemoveRules& body, MetaAnswer& answer) {
    if (!rules()->contains(body.name)) return answer.take({MetaCode::NotFound});
    answer.code = change_records(std::array{change_of_rules({body.name, std::nullopt})}).code;
}

void MetaState::on(const ChangeRules& body, MetaAnswer& answer) {
    std::vector<RecordChange> changes;
    std::ranges::transform(body.changes, std::back_inserter(changes), change_of_rules);
    answer.code = has(Feature::Fleets) ? change_records(changes).code : MetaCode::TooOld;
}

void MetaState::on(const ChangeConnector& body, MetaAnswer& answer) {
    RecordChange change{RecordKind::Connector, body.name, {}, false, body.text, body.was};
    if (mutated(RuleMutant::ConnectorOverwritten)) change.was.reset();
    if (!has(Feature::Connectors)) return answer.take({MetaCode::TooOld});
    const bool existed = connectors()->contains(body.name);
    if (!is_as_read(records_, change)) {
        answer.code = MetaCode::Stale;
    } else if (body.text.empty() && !existed) {
        answer.code = MetaCode::NotFound;
    } else if (body.text.size() > kConnectorBytesMaxBelowLevel16 && !has(Feature::Pipelines)) {
        answer.code = MetaCode::LimitExceeded;
    } else {
        answer.code = change_texts(DefinitionId::Connector, {&change, 1}).code;
    }
}

void MetaState::on(const StageChanges& body, MetaAnswer& answer, storage::StateBatch& batch) {
    if (!has(Feature::StagedChanges)) return answer.take({MetaCode::TooOld});
    for (const RecordChange& change : body.changes) {
        if (change.needs_revisions() && !has(Feature::Revisions))
            return answer.take({MetaCode::TooOld});
        if (change.name.empty()) return answer.take({MetaCode::LimitExceeded});
        if (MetaRefusal refused = check_size(change)) return answer.take(std::move(refused));
    }
    if (!counts() && std::ranges::any_of(body.changes, &RecordChange::needs_revisions))
        copied(records_.revisions).start(batch);
    answer.code = copied(records_.staging).add(body, batch);
}

void MetaState::on(const DropStage& body, MetaAnswer& answer, storage::StateBatch& batch) {
    const auto found = staging()->stages().find(body.stage);
    if (found == staging()->stages().end() || found->second.size() != body.parts)
        return answer.take({MetaCode::Stale});
    copied(records_.staging).drop(body.stage, batch);
}

void MetaState::on(const SwitchStage& body, MetaAnswer& answer, storage::StateBatch& batch) {
    if (body.stage != 0 && body.stage == staging()->switched()) return;
    const auto staged = staging();  // which `changes` point into
    const auto changes = staged->changes_of(body.stage, body.parts);
    answer.take(changes ? change_records(*changes) : MetaRefusal{MetaCode::Stale});
    if (answer.code == MetaCode::Applied) {
        if (copied(records_.staging).finish(body.stage, *changes, batch)) return;
        answer.code = MetaCode::LimitExceeded;
    }
    MetaAnswer dropped;
    on(DropStage{body.stage, body.parts}, dropped, batch);
}

}  // namespace quorate::cluster
