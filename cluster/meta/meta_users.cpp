// What the brokers keep here by name: users, lists of access rules and connectors.
#include <algorithm>
#include <array>

#include "cluster/meta/meta_state.h"
#include "cluster/meta/queue_table.h"
#include "cluster/meta/tenant_changes.h"
#include "cluster/meta/user_tombstones.h"
#include "cluster/mutants.h"
#include "proto/base/hash.h"
#include "proto/mqtt/tenant_record.h"

namespace quorate::cluster {
namespace {

// A copy, because what was published stays as it is; these change seldom.
template <typename T>
// style-exempt(shared_ptr): see users().
T& copied(std::shared_ptr<const T>& published) {
    // style-exempt(shared_ptr): see users().
    auto changed = std::make_shared<T>(*published);
    published = changed;
    return *changed;
}

struct Bounds {
    std::size_t names = 0;
    std::size_t bytes = 0;  // of a text
};

MetaCode fits(const MetaTexts& texts, std::string_view name, std::string_view text,
              const Bounds& bounds) {
    if (name.empty()) return MetaCode::Invalid;
    const bool one_more = !texts.contains(name);
    const bool too_much = name.size() > MetaState::kTextMax || text.size() > bounds.bytes ||
                          (one_more && texts.size() >= bounds.names);
    return too_much ? MetaCode::LimitExceeded : MetaCode::Applied;
}

const std::string* text_in(const MetaTexts& texts, std::string_view name) {
    const auto found = texts.find(name);
    return found != texts.end() ? &found->second : nullptr;
}

bool could_be_stored(const StagedChange& change) {
    constexpr std::array kBytesMax{MetaState::kTextMax, MetaState::kRuleBytesMax,
                                   MetaState::kConnectorBytesMax};
    return !change.name.empty() &&
           std::max(change.name.size(), change.writer.size()) <= MetaState::kTextMax &&
           change.text.size() <= kBytesMax.at(static_cast<std::size_t>(change.kind) - 1);
}

// Another filter would be another group, and the first would be deleted with its messages.
MetaCode check_queue(const TextChange& change, const UserTable& before) {
    if (!change.text) return MetaCode::Applied;
    const auto wanted = QueueRecord::parse(change.name, *change.text);
    if (!wanted) return MetaCode::Invalid;
    const std::string* const stored = before.find(change.name);
    const auto was = stored != nullptr ? QueueRecord::parse(change.name, *stored) : std::nullopt;
    return was && was->filter != wanted->filter ? MetaCode::Exists : MetaCode::Applied;
}

std::size_t count_tenants(const UserTable& records) {
    std::size_t count = 0;
    records.scan(mqtt::kTenantKeyPrefix, [&count](const UserTable::Entry& entry) {
        const bool tenant = entry.first.starts_with(mqtt::kTenantKeyPrefix);
        count += tenant ? 1 : 0;
        return tenant;
    });
    return count;
}

}  // namespace

MetaCode MetaState::change_users(std::span<const TextChange> changes) {
    const bool has_tenants = allows(cluster_.feature_level, Feature::Tenants);
    const bool buries = allows(cluster_.feature_level, Feature::ClosedRights);
    TenantChanges of_tenants(*users_, cluster_.feature_level);
    for (const TextChange& change : changes) {
        if (change.name.empty()) return MetaCode::Invalid;
        const std::size_t name_bytes =
            change.name.size() -
            (buries && change.name.starts_with(kRemovedKeyPrefix) ? kRemovedKeyPrefix.size() : 0);
        if (std::max(name_bytes, change.text.value_or("").size()) > kTextMax)
            return MetaCode::LimitExceeded;
        if (allows(cluster_.feature_level, Feature::WaitingMessages) &&
            change.name.starts_with(kQueueKeyPrefix)) {
            if (const MetaCode code = check_queue(change, *users_); code != MetaCode::Applied)
                return code;
        }
        if (const MetaCode code = of_tenants.add(change); code != MetaCode::Applied) return code;
    }
    changes = of_tenants.finish();
    const UserTombstones tombstones(*users_, buries ? changes : std::span<const TextChange>());
    if (buries) changes = tombstones.all_changes();
    UserTable next = users_->with(changes);
    if (const MetaCode code = of_tenants.check(next); code != MetaCode::Applied) return code;
    const std::size_t apart =
        (allows(cluster_.feature_level, Feature::Fleets) ? next.user_count() : 0) +
        (buries ? next.removed_count() : 0);
    const std::size_t others = next.size() - apart;
    const std::size_t tenants = has_tenants && others > kOtherNamesMax ? count_tenants(next) : 0;
    if (apart > kUsersMax || tenants > mqtt::kTenantsMax || others - tenants > kOtherNamesMax)
        return MetaCode::LimitExceeded;
    for (const TextChange& change : changes)
        changed_.users.emplace_back(change.name);
    // style-exempt(shared_ptr): see users().
    users_ = std::make_shared<const UserTable>(std::move(next));
    return MetaCode::Applied;
}

void MetaState::on(const ChangeUsers& body, MetaAnswer& answer) {
    answer.code = allows(cluster_.feature_level, Feature::Fleets) ? change_users(body.changes)
                                                                  : MetaCode::TooOld;
}

void MetaState::on(const PutUser& body, MetaAnswer& answer) {
    answer.code = change_users(std::array{TextChange{body.name, body.text}});
}

void MetaState::on(const ReplaceUser& body, MetaAnswer& answer) {
    const std::string* const found = users_->find(body.name);
    if (found == nullptr || hash64(*found) != body.was) {
        answer.code = MetaCode::Stale;
        return;
    }
    on(PutUser{body.name, body.text}, answer);
}

void MetaState::on(const RemoveUser& body, MetaAnswer& answer) {
    if (!users_->contains(body.name)) {
        answer.code = MetaCode::NotFound;
        return;
    }
    answer.code = change_users(std::array{TextChange{body.name, std::nullopt}});
}

void MetaState::on(const PutRules& body, MetaAnswer& answer) {
    answer.code = body.text.empty()
                      ? MetaCode::Invalid
                      : fits(*rules_, body.name, body.text, {kRuleListsMax, kRuleBytesMax});
    if (answer.code != MetaCode::Applied) return;
    changed_.rules.emplace(body.name);
    copied(rules_)[std::string(body.name)] = body.text;
}

void MetaState::on(const RemoveRules& body, MetaAnswer& answer) {
    if (!rules_->contains(body.name)) {
        answer.code = MetaCode::NotFound;
        return;
    }
    changed_.rules.emplace(body.name);
    copied(rules_).erase(std::string(body.name));
}

void MetaState::on(const ChangeRules& body, MetaAnswer& answer) {
    if (!allows(cluster_.feature_level, Feature::Fleets)) answer.code = MetaCode::TooOld;
    auto next = rules_;
    MetaTexts& lists = copied(next);
    for (const TextChange& change : body.changes) {
        if (answer.code == MetaCode::Applied)
            answer.code =
                fits(lists, change.name, change.text.value_or(""), {SIZE_MAX, kRuleBytesMax});
        lists.erase(std::string(change.name));
        if (change.text) lists.emplace(change.name, *change.text);
    }
    if (lists.size() > kRuleListsMax) answer.code = MetaCode::LimitExceeded;
    if (answer.code != MetaCode::Applied) return;
    for (const TextChange& change : body.changes)
        changed_.rules.emplace(change.name);
    rules_ = std::move(next);
}

void MetaState::on(const ChangeConnector& body, MetaAnswer& answer) {
    const auto found = connectors_->find(body.name);
    const bool exists = found != connectors_->end();
    const bool as_read = body.was == (exists ? hash64(found->second) : 0);
    if (!allows(cluster_.feature_level, Feature::Connectors)) {
        answer.code = MetaCode::TooOld;
    } else if (!as_read && !mutated(RuleMutant::ConnectorOverwritten)) {
        answer.code = MetaCode::Stale;
    } else if (body.text.empty()) {
        answer.code = exists ? MetaCode::Applied : MetaCode::NotFound;
    } else {
        const std::size_t bytes_max = allows(cluster_.feature_level, Feature::Pipelines)
                                          ? kConnectorBytesMax
                                          : kConnectorBytesMaxBelowLevel16;
        answer.code = fits(*connectors_, body.name, body.text, {kConnectorsMax, bytes_max});
    }
    if (answer.code != MetaCode::Applied) return;
    changed_.connectors.emplace(body.name);
    if (body.text.empty()) {
        copied(connectors_).erase(std::string(body.name));
    } else {
        copied(connectors_)[std::string(body.name)] = body.text;
    }
}

void MetaState::on(const StageChanges& body, MetaAnswer& answer, storage::StateBatch& batch) {
    if (!allows(cluster_.feature_level, Feature::StagedChanges)) {
        answer.code = MetaCode::TooOld;
    } else if (!std::ranges::all_of(body.changes, could_be_stored)) {
        answer.code = MetaCode::LimitExceeded;
    } else {
        answer.code = copied(staging_).add(body, batch);
    }
}

void MetaState::on(const DropStage& body, MetaAnswer& answer, storage::StateBatch& batch) {
    const auto found = staging_->stages().find(body.stage);
    if (found == staging_->stages().end() || found->second.size() != body.parts) {
        answer.code = MetaCode::Stale;
        return;
    }
    copied(staging_).drop(body.stage, batch);
}

void MetaState::on(const SwitchStage& body, MetaAnswer& answer, storage::StateBatch& batch) {
    if (body.stage != 0 && body.stage == staging_->switched()) return;
    // Copies of the state share the large parts, so a refusal can go back to one.
    const MetaState before = *this;
    answer.code = switch_records(body, batch);
    if (answer.code == MetaCode::Applied) return;
    *this = before;
    MetaAnswer dropped;
    on(DropStage{body.stage, body.parts}, dropped, batch);
}

MetaCode MetaState::switch_records(const SwitchStage& body, storage::StateBatch& batch) {
    const auto changes = staging_->changes_of(body.stage, body.parts);
    if (!changes) return MetaCode::Stale;
    std::vector<TextChange> users;
    for (const StagedChange& change : *changes) {
        if (change.keeps) continue;
        const bool of_user = change.kind == RecordKind::User;
        const bool of_rules = change.kind == RecordKind::Rules;
        auto& texts = of_rules ? rules_ : connectors_;
        const std::string* const stored =
            of_user ? users_->find(change.name) : text_in(*texts, change.name);
        if (change.was != (stored != nullptr ? hash64(*stored) : 0)) return MetaCode::Stale;
        if (of_user) {
            users.push_back(
                {change.name, change.text.empty() ? std::nullopt : std::optional(change.text)});
        } else {
            (of_rules ? changed_.rules : changed_.connectors).emplace(change.name);
        }
    }
    MetaTexts* const rules = changed_.rules.empty() ? nullptr : &copied(rules_);
    MetaTexts* const connectors = changed_.connectors.empty() ? nullptr : &copied(connectors_);
    for (const StagedChange& change : *changes) {
        if (change.keeps || change.kind == RecordKind::User) continue;
        MetaTexts& texts = change.kind == RecordKind::Rules ? *rules : *connectors;
        texts.erase(std::string(change.name));
        if (!change.text.empty()) texts.emplace(change.name, change.text);
    }
    if (rules_->size() > kRuleListsMax || connectors_->size() > kConnectorsMax)
        return MetaCode::LimitExceeded;
    const MetaCode code = users.empty() ? MetaCode::Applied : change_users(users);
    if (code != MetaCode::Applied) return code;
    return copied(staging_).finish(body.stage, *changes, batch) ? code : MetaCode::LimitExceeded;
}

}  // namespace quorate::cluster
