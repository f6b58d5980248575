#include "cluster/meta/meta_state.h"

#include <algorithm>
#include <string>
#include <utility>

#include "cluster/meta/meta_keys.h"
#include "cluster/meta/replica_id.h"
#include "cluster/topics/state_key.h"
#include "proto/base/hash.h"
#include "storage/state_store.h"

namespace quorate::cluster {
namespace {

// `text`: null if it was removed.
void write_text(storage::StateBatch& batch, const StateKey& key, const std::string* text) {
    if (text == nullptr) {
        batch.remove(key.view());
    } else {
        batch.put(key.view(), *text);
    }
}

void write_texts(storage::StateBatch& batch, uint8_t kind, const std::set<std::string>& changed,
                 const MetaTexts& texts) {
    for (const std::string& name : changed) {
        const auto found = texts.find(name);
        write_text(batch, text_key(kind, name), found == texts.end() ? nullptr : &found->second);
    }
}

}  // namespace

Result<MetaAnswer> MetaState::apply(std::string_view command, storage::StateBatch& batch) {
    const auto decoded = decode_meta_command(command);
    if (!decoded.ok()) return decoded.error();
    MetaAnswer answer;
    answer.token = decoded->token;
    const bool forms = std::holds_alternative<FormCluster>(decoded->body);
    if (!forms && cluster_.id == 0) {
        answer.code = MetaCode::NotFormed;
        return answer;
    }
    const BrokerRecords before = records_;
    std::visit(
        [&](const auto& body) {
            if constexpr (requires { this->on(body, answer, batch); }) {
                on(body, answer, batch);
            } else {
                on(body, answer);
            }
        },
        decoded->body);
    if (answer.code != MetaCode::Applied) {
        records_ = {before.users, before.rules, before.connectors, records_.staging,
                    records_.revisions};
        changed_ = {changed_.cluster, changed_.nodes, changed_.groups, {}, {}, {}, {}};
    } else if (counts()) {
        count_revisions(before, batch);
        if (const auto* const made = std::get_if<ChangeDefinitions>(&decoded->body)) {
            for (const RecordChange& change : made->changes)
                answer.revisions.push_back(records_.revision_of(change.kind, change.name));
        }
    }
    if (!counts()) answer.why.clear();
    if (!changed_.nodes.empty()) raise_feature_level();
    answer.cluster_id = cluster_.id;
    write(batch);
    changed_ = Changed{};
    return answer;
}

BrokerRecords MetaState::records() const {
    BrokerRecords out = records_;
    out.level = cluster_.feature_level;
    return out;
}

void MetaState::write(storage::StateBatch& batch) const {
    if (changed_.cluster) put(batch, StateKey(Family::Meta), cluster_);
    for (const NodeId id : changed_.nodes) {
        const MetaNode* changed = node(id);
        if (changed == nullptr) {
            batch.remove(node_key(id).view());
        } else {
            put(batch, node_key(id), *changed);
        }
    }
    for (const GroupId id : changed_.groups)
        put(batch, group_key(id), *group(id));
    for (const std::string& name : changed_.users)
        write_text(batch, text_key(kUserKind, name), users()->find(name));
    write_texts(batch, kRulesKind, changed_.rules, *rules());
    write_texts(batch, kConnectorKind, changed_.connectors, *connectors());
}

const MetaNode* MetaState::node(NodeId id) const {
    const auto found = nodes_.find(id);
    return found == nodes_.end() ? nullptr : &found->second;
}

const MetaGroup* MetaState::group(GroupId id) const {
    const auto found = groups_.find(id);
    return found == groups_.end() ? nullptr : &found->second;
}

MetaNode* MetaState::change_node(NodeId id) {
    const auto found = nodes_.find(id);
    if (found == nodes_.end()) return nullptr;
    changed_.nodes.insert(id);
    return &found->second;
}

MetaGroup* MetaState::change_group(GroupId id) {
    const auto found = groups_.find(id);
    if (found == groups_.end()) return nullptr;
    changed_.groups.insert(id);
    return &found->second;
}

bool MetaState::down(Incarnation incarnation) const {
    const MetaNode* found = node(node_of(incarnation));
    return found == nullptr || incarnation < found->first_up;
}

bool MetaState::holds(NodeId id) const {
    return std::ranges::any_of(groups_, [id](const auto& entry) {
        const MetaGroup& group = entry.second;
        if (group.target_on(id).value() != 0) return true;
        bool configured = false;
        group.configured.for_each(
            [&](ReplicaId replica) { configured = configured || node_of(replica) == id; });
        return configured;
    });
}

Status MetaState::take(std::string_view key, std::string_view value, Texts& texts) {
    RecordReader in(value);
    RecordReader at(key);
    at.u8();
    if (at.finished()) {
        if (read_record(in, cluster_)) return {};
        const bool earlier = !value.empty() && value.front() == 1;
        if (!earlier) return corrupt_record("meta", key);
        return Error{
            ErrorCode::Corrupt,
            "the cluster metadata was written by an earlier version of Quorate and cannot be "
            "read; run that version or start with an empty data directory"};
    }
    const uint8_t kind = at.u8();
    if (kind == kUserKind && !at.rest().empty()) {
        texts.users.append(at.rest(), value);
        return {};
    }
    if (kind >= kWriterKind && kind <= kSwitchedKind)
        return texts.staging.take(kind, at.rest(), value) ? Status() : corrupt_record("meta", key);
    if (kind == kRevisionKind)
        return texts.revisions.take(at.rest(), value) ? Status() : corrupt_record("meta", key);
    MetaTexts* const named = kind == kRulesKind       ? &texts.rules
                             : kind == kConnectorKind ? &texts.connectors
                                                      : nullptr;
    if (named != nullptr && !at.rest().empty()) {
        named->emplace(at.rest(), value);
        return {};
    }
    const std::string_view number = at.raw(sizeof(uint32_t));
    if (!at.finished()) return corrupt_record("meta", key);
    uint32_t id = 0;  // big-endian, as all keys
    for (const char byte : number)
        id = (id << 8U) | static_cast<uint8_t>(byte);
    if (kind == kNodeKind && read_record(in, nodes_[NodeId(id)])) return {};
    if (kind == kGroupKind && read_record(in, groups_[GroupId(id)])) return {};
    return corrupt_record("meta", key);
}

bool MetaState::consistent() const {
    if (cluster_.id == 0) return nodes_.empty() && groups_.empty();
    const auto known = [this](ReplicaId replica) {
        const MetaNode* found = node(node_of(replica));
        return found != nullptr && number_of(replica) > 0 &&
               number_of(replica) < found->next_replica;
    };
    const auto sound_node = [this](const auto& entry) {
        const auto& [id, node] = entry;
        return id.value() > 0 && id < cluster_.next_node &&
               node.running < make_incarnation(id, node.next_incarnation);
    };
    const auto sound_group = [&known](const auto& entry) {
        bool sound = true;
        const auto check = [&](ReplicaId replica) { sound = sound && known(replica); };
        entry.second.target().for_each(check);
        entry.second.configured.for_each(check);
        return sound;
    };
    return nodes_.size() <= kNodesMax && groups_.size() <= kGroupsMax &&
           users()->user_count() <= kUsersMax && rules()->size() <= kRuleListsMax &&
           connectors()->size() <= kConnectorsMax && std::ranges::all_of(nodes_, sound_node) &&
           std::ranges::all_of(groups_, sound_group);
}

Status MetaState::load(const storage::StateStore& store) {
    cluster_ = MetaCluster{};
    nodes_.clear();
    groups_.clear();
    Texts texts;
    Status taken;
    const StateKey first(Family::Meta);
    const Status scanned = store.scan(first.view(), family_end(Family::Meta),
                                      [&](std::string_view key, std::string_view value) {
                                          taken = take(key, value, texts);
                                          return taken.ok();
                                      });
    records_ = {published(std::move(texts.users)), published(std::move(texts.rules)),
                published(std::move(texts.connectors)), published(std::move(texts.staging)),
                published(std::move(texts.revisions))};
    if (!scanned.ok()) return scanned;
    if (!taken.ok() || consistent()) return taken;
    return Error{ErrorCode::Corrupt, "the cluster metadata is inconsistent"};
}

uint64_t MetaState::digest() const {
    std::string bytes;
    RecordWriter out(bytes);
    write_record(out, cluster_);
    for (const auto& [id, node] : nodes_) {
        out.id(id);
        write_record(out, node);
    }
    for (const auto& [id, group] : groups_) {
        out.id(id);
        write_record(out, group);
    }
    digest_table(*users(), out);
    for (const MetaTexts* texts : {rules().get(), connectors().get()}) {
        for (const auto& [name, text] : *texts) {
            out.text(name);
            out.text(text);
        }
    }
    staging()->digest(out);
    records_.revisions->digest(out);
    return hash64(bytes);
}

}  // namespace quorate::cluster
