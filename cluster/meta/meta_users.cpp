// What the brokers keep here by name: users, lists of access rules and connectors.
#include <algorithm>
#include <array>

#include "cluster/meta/meta_state.h"
#include "cluster/mutants.h"
#include "proto/base/hash.h"

namespace quorate::cluster {
namespace {

// A copy, because what was published stays as it is; these change seldom.
// style-exempt(shared_ptr): see users().
MetaTexts& copied(std::shared_ptr<const MetaTexts>& published) {
    // style-exempt(shared_ptr): see users().
    auto changed = std::make_shared<MetaTexts>(*published);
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

}  // namespace

MetaCode MetaState::change_users(std::span<const TextChange> changes) {
    for (const TextChange& change : changes) {
        if (change.name.empty()) return MetaCode::Invalid;
        if (std::max(change.name.size(), change.text.value_or("").size()) > kTextMax)
            return MetaCode::LimitExceeded;
    }
    UserTable next = users_->with(changes);
    const std::size_t apart =
        allows(cluster_.feature_level, Feature::Fleets) ? next.user_count() : 0;
    if (apart > kUsersMax || next.size() - apart > kOtherNamesMax) return MetaCode::LimitExceeded;
    for (const TextChange& change : changes)
        changed_.users.emplace(change.name);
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

}  // namespace quorate::cluster
