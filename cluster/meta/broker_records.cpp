#include "cluster/meta/broker_records.h"

#include "cluster/meta/meta_state.h"
#include "cluster/meta/revisions.h"
#include "cluster/meta/staging.h"
#include "proto/base/hash.h"

namespace quorate::cluster {

BrokerRecords BrokerRecords::none() {
    return {published<MetaUsers>(), published<MetaRules>(), published<MetaTexts>(),
            published<Staging>(), published<Revisions>()};
}

std::string_view BrokerRecords::text_of(RecordKind table, std::string_view key) const {
    if (table == RecordKind::User) {
        const std::string* const found = users->find(key);
        return found != nullptr ? std::string_view(*found) : std::string_view();
    }
    const MetaTexts* const texts = (table == RecordKind::Rules ? rules : connectors).get();
    if (texts == nullptr) return {};
    const auto found = texts->find(key);
    return found != texts->end() ? std::string_view(found->second) : std::string_view();
}

uint64_t BrokerRecords::revision_of(RecordKind table, std::string_view key) const {
    const DefinitionKind* const kind = kind_of(table, key);
    return kind != nullptr ? revisions->of(*kind, key, text_of(table, key)) : 0;
}

MetaAnswer BrokerRecords::rehearse(std::span<const RecordChange> changes) const {
    return MetaState::rehearse(*this, changes);
}

void ChangeList::put(RecordKind table, std::string_view key, std::string_view text,
                     std::string_view tenants) {
    const std::string_view stored = read_.text_of(table, key);
    add({table, key, {}, false, text, stored.empty() ? 0 : hash64(stored), {}, tenants});
}

void ChangeList::require(RecordKind table, std::string_view key, IfRevision if_revision) {
    if (if_revision) add({table, key, {}, true, {}, 0, if_revision});
}

void ChangeList::add(RecordChange change) {
    for (std::string_view* text : {&change.name, &change.writer, &change.text, &change.tenants}) {
        if (!text->empty()) *text = texts_.emplace_back(*text);
    }
    changes_.push_back(change);
}

void ChangeList::keep_conditions() {
    std::erase_if(changes_, [](const RecordChange& change) { return !change.keeps; });
}

NewRevisions ChangeList::revisions_after(const MetaAnswer& answer) const {
    NewRevisions out;
    for (std::size_t at = 0; at < changes_.size(); ++at) {
        const RecordChange& change = changes_[at];
        out.emplace(change.name, at < answer.revisions.size()
                                     ? answer.revisions[at]
                                     : read_.revision_of(change.kind, change.name));
    }
    return out;
}

MetaCommandBody ChangeList::older_command() const {
    const RecordChange& first = changes_.front();
    const uint64_t was = first.was.value_or(0);
    if (first.kind == RecordKind::Connector) return ChangeConnector{first.name, first.text, was};
    std::vector<TextChange> texts;
    for (const RecordChange& change : changes_) {
        if (!change.keeps) texts.push_back(change.text_change());
    }
    if (first.kind == RecordKind::Rules) return ChangeRules{std::move(texts)};
    if (changes_.size() == 1 && was != 0 && !first.text.empty())
        return ReplaceUser{first.name, first.text, was};
    return ChangeUsers{std::move(texts)};
}

Status refusal_in(const MetaAnswer& answer) {
    if (answer.code == MetaCode::Applied) return {};
    if (answer.code == MetaCode::Conflict) return Error{ErrorCode::Stale, answer.why};
    // A leader says why only from Feature::Revisions on. Before, the next rehearsal does.
    if (answer.why.empty() && (answer.code == MetaCode::Stale || answer.code == MetaCode::Exists))
        return Error{ErrorCode::Unavailable, "it was changed at the same time; try again"};
    const bool wrong = answer.code == MetaCode::Stale || answer.code == MetaCode::Invalid;
    return Error{wrong ? ErrorCode::InvalidArgument : ErrorCode::LimitExceeded,
                 answer.why.empty() ? to_string(answer.code) : answer.why};
}

}  // namespace quorate::cluster
