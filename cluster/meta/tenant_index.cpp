#include "cluster/meta/tenant_index.h"

#include <deque>
#include <map>
#include <optional>
#include <set>

#include "cluster/meta/definition_kinds.h"
#include "cluster/meta/meta_keys.h"
#include "cluster/meta/queue_table.h"
#include "proto/base/bytes.h"
#include "proto/mqtt/tenant_record.h"

namespace quorate::cluster {
namespace {

void add_names_under(const UserTable& table, std::string_view path,
                     std::vector<std::string_view>& names) {
    table.scan(path, [&](const UserTable::Entry& entry) {
        if (entry.first.starts_with(path)) names.emplace_back(entry.second);
        return entry.first.starts_with(path);
    });
}

}  // namespace

// Gathers the changes of an index, so that each of its tables is copied once.
class TenantIndex::Update {
  public:
    explicit Update(TenantIndex index) : index_(std::move(index)) {}

    // The views outlive this object. `comes` is false for a record that goes.
    void note(std::string_view key, std::string_view text, bool comes) {
        const DefinitionKind* const kind = kind_of(RecordKind::User, key);
        if (kind == nullptr) return;
        if (const std::string_view tenant = kind->tenant_of(key, text); !tenant.empty())
            members_[tenant] += comes ? 1 : -1;
        const auto place = [&](std::vector<TextChange>& table, const std::string& path) {
            const std::string_view name = kind->name_in(key);
            table.push_back({texts_.emplace_back(path + '\0').append(name),
                             comes ? std::optional(name) : std::nullopt});
        };
        if (kind->id == DefinitionId::Tenant) {
            index_.tenants_ = comes ? index_.tenants_ + 1 : index_.tenants_ - 1;
            if (const auto record = mqtt::parse_tenant(key, text)) place(prefixes_, record->prefix);
        } else if (kind->id == DefinitionId::Queue) {
            index_.queues_ = comes ? index_.queues_ + 1 : index_.queues_ - 1;
            const auto record = QueueRecord::parse(key, text);
            if (record && record->settings.skips_tenants()) place(filters_, record->filter + '/');
        }
    }

    TenantIndex finish() {
        std::vector<TextChange> counts;
        for (const auto& [tenant, more] : members_) {
            if (more == 0) continue;
            const uint64_t count = index_.members(tenant) + static_cast<uint64_t>(more);
            RecordWriter(texts_.emplace_back()).u64(count);
            counts.push_back({tenant, std::nullopt});
            if (count != 0) counts.back().text = texts_.back();
        }
        if (!counts.empty()) index_.members_ = index_.members_.with(counts);
        if (!prefixes_.empty()) index_.prefixes_ = index_.prefixes_.with(prefixes_);
        if (!filters_.empty()) index_.filters_ = index_.filters_.with(filters_);
        return std::move(index_);
    }

  private:
    TenantIndex index_;
    std::map<std::string_view, int64_t> members_;
    std::vector<TextChange> prefixes_;
    std::vector<TextChange> filters_;
    std::deque<std::string> texts_;
};

TenantIndex TenantIndex::of(const UserTable& records) {
    Update update({});
    records.scan("", [&update](const UserTable::Entry& entry) {
        update.note(entry.first, entry.second, true);
        return true;
    });
    return update.finish();
}

TenantIndex TenantIndex::with(const UserTable& before, const UserTable& after,
                              std::span<const TextChange> changes) const {
    Update update(*this);
    std::set<std::string_view> seen;
    for (const TextChange& change : changes) {
        if (!seen.insert(change.name).second) continue;
        if (const std::string* text = before.find(change.name))
            update.note(change.name, *text, false);
        if (const std::string* text = after.find(change.name))
            update.note(change.name, *text, true);
    }
    return update.finish();
}

uint64_t TenantIndex::members(std::string_view tenant) const {
    const std::string* const found = members_.find(tenant);
    return found != nullptr ? RecordReader(*found).u64() : 0;
}

std::vector<std::string_view> TenantIndex::above(std::string_view path) const {
    std::vector<std::string_view> names;
    for (std::size_t end = path.find('/'); end != path.npos; end = path.find('/', end + 1))
        add_names_under(prefixes_, std::string(path.substr(0, end + 1)) + '\0', names);
    return names;
}

std::vector<std::string_view> TenantIndex::overlapping(std::string_view prefix) const {
    std::vector<std::string_view> names = above(prefix.substr(0, prefix.size() - 1));
    add_names_under(prefixes_, prefix, names);
    return names;
}

std::vector<std::string_view> TenantIndex::queues_under(std::string_view prefix) const {
    std::vector<std::string_view> names;
    add_names_under(filters_, prefix, names);
    return names;
}

bool TenantIndex::equals(const TenantIndex& other) const {
    const auto bytes_of = [](const TenantIndex& index) {
        std::string bytes;
        RecordWriter out(bytes);
        for (const UserTable* table : {&index.members_, &index.prefixes_, &index.filters_})
            digest_table(*table, out);
        return bytes;
    };
    return tenants_ == other.tenants_ && queues_ == other.queues_ &&
           bytes_of(*this) == bytes_of(other);
}

}  // namespace quorate::cluster
