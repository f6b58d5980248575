#include "cluster/meta/user_table.h"

#include <algorithm>

#include "cluster/meta/queue_table.h"
#include "cluster/meta/tenant_table.h"
#include "proto/base/user_line.h"

namespace quorate::cluster {
namespace {

// Copies on write, as SharedSet does. A text that cannot be parsed counts as no record.
template <typename Table, typename Record>
// style-exempt(shared_ptr): see UserTable::tenants_.
void follow_record(std::shared_ptr<Table>& table, std::string_view name,
                   std::optional<Record> record) {
    // style-exempt(shared_ptr): the same.
    if (table.use_count() != 1) table = std::make_shared<Table>(table ? *table : Table());
    if (record) {
        table->put(std::move(*record));
    } else {
        table->erase(name);
    }
}

// No group has a comma.
std::optional<std::string> member_key(std::string_view name, std::string_view text) {
    const std::string_view tenant = tenant_of_groups(groups_of_entry(text));
    if (tenant.empty()) return std::nullopt;
    return std::string(tenant).append(",").append(name);
}

}  // namespace

const std::string* UserTable::find(std::string_view name) const {
    const Entry* const found = entries_.find(name);
    return found != nullptr ? &found->second : nullptr;
}

// style-exempt(shared_ptr): see queues_.
std::shared_ptr<const QueueTable> UserTable::queues() const {
    // style-exempt(shared_ptr): the same.
    static const auto kNone = std::make_shared<const QueueTable>();
    return queues_ != nullptr ? queues_ : kNone;
}

void UserTable::append(std::string_view name, std::string_view text) {
    apply({name, text});
}

UserTable UserTable::with(std::span<const TextChange> changes) const {
    UserTable out = *this;
    for (const TextChange& change : changes) {
        const std::string* const before = out.find(change.name);
        if (before == nullptr ? change.text.has_value() : change.text != *before) out.apply(change);
    }
    return out;
}

void UserTable::apply(const TextChange& change) {
    const auto& [name, text] = change;
    const std::size_t before = size();
    if (is_user(name)) {
        const std::string* const was = members_.empty() ? nullptr : find(name);
        if (const auto key = was != nullptr ? member_key(name, *was) : std::nullopt)
            members_.erase(*key);
        if (auto key = text ? member_key(name, *text) : std::nullopt) members_.put(std::move(*key));
    }
    if (text) {
        entries_.put(Entry(name, *text));
    } else {
        entries_.erase(name);
    }
    if (is_user(name)) {
        users_ = users_ + size() - before;
    } else if (name.starts_with(kRemovedKeyPrefix)) {
        removed_ = removed_ + size() - before;
    } else if (name.starts_with(mqtt::kTenantKeyPrefix)) {
        follow_record(tenants_, name.substr(mqtt::kTenantKeyPrefix.size()),
                      text ? mqtt::parse_tenant(name, *text) : std::nullopt);
        if (tenants_->size() == 0) tenants_ = nullptr;
    } else if (name.starts_with(kQueueKeyPrefix)) {
        follow_record(queues_, name.substr(kQueueKeyPrefix.size()),
                      text ? QueueRecord::parse(name, *text) : std::nullopt);
    }
}

void UserTable::scan(std::string_view from, const std::function<bool(const Entry&)>& visit) const {
    for (const Entry& entry : entries_.from(from)) {
        if (!visit(entry)) return;
    }
}

void UserTable::scan_users(std::string_view tenant, std::string_view from,
                           const std::function<bool(const Entry&)>& visit) const {
    if (!tenant.empty()) {
        for (const std::string& key : members_.below(std::string(tenant) + ",", from)) {
            const Entry* const user =
                entries_.find(std::string_view(key).substr(tenant.size() + 1));
            if (user != nullptr && !visit(*user)) return;
        }
        return;
    }
    for (const Entry& entry : entries_.from(from)) {
        if (entry.first >= "#") break;
        if (!visit(entry)) return;
    }
    scan(std::max(from, std::string_view("$")), visit);
}

const UserTable::Entry& UserTable::pick_user(uint64_t hash) const {
    const Entry& picked = entries_.pick(hash);
    if (is_user(picked.first)) return picked;
    // The names that begin with # are adjacent, so the first or the last entry is a user.
    return is_user(entries_.back().first) ? entries_.back() : *entries_.begin();
}

}  // namespace quorate::cluster
