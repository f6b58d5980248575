// What follows the records of `meta` change by change equals what a full reading gives.
#include <map>

#include <fmt/format.h>

#include "cluster/meta/queue_table.h"
#include "cluster/meta/tenant_table.h"
#include "cluster/meta/user_table.h"
#include "cluster/worker/leader/queue_reconciler.h"
#include "proto/base/environment.h"
#include "tests/unit/catch.h"
#include "tests/unit/formats/recorded_shard.h"

namespace quorate::cluster {
namespace {

UserTable changed(const UserTable& table, const std::string& key,
                  const std::optional<std::string>& text) {
    return table.with(std::array{TextChange{key, text}});
}

// Tenants of different numbers do not overlap.
UserTable changed_at_random(const UserTable& table, Random& random) {
    const uint64_t number = random.below(150);
    const std::string name = fmt::format("n{}", number);
    std::pair<std::string, std::string> entry{name, fmt::format("!:$tenant:t{}", random.below(3))};
    if (const uint64_t kind = random.below(3); kind == 0) {
        mqtt::TenantRecord record{name, fmt::format("g{}/{}/", number % 5, name)};
        record.prefix += random.below(4) == 0 ? "deep/" : "";
        record.access = static_cast<mqtt::TenantAccess>(random.below(3));
        record.removing = random.below(4) == 0;
        if (random.below(4) == 0)
            record = {name, record.prefix, {}, false, false, true, mqtt::TenantAccess::Closed};
        entry = {mqtt::tenant_key(name), mqtt::tenant_text(record)};
    } else if (kind == 1) {
        QueueRecord record{name, fmt::format("f{}", random.below(2))};
        record.settings.age_s = static_cast<uint32_t>(random.below(2));
        entry = {record.key(), record.text()};
    }
    if (random.below(20) == 0) entry.second = "unreadable";
    return changed(table, entry.first,
                   random.below(5) == 0 ? std::nullopt : std::optional(entry.second));
}

void check_tenants(const UserTable& table) {
    std::vector<mqtt::TenantRecord> read;
    for (const auto& [key, text] : table.entries()) {
        if (auto record = mqtt::parse_tenant(key, text)) read.push_back(std::move(*record));
    }
    const auto tenants = table.tenants();
    REQUIRE((tenants == nullptr) == read.empty());
    if (read.empty()) return;
    const auto holds = [&read](const TenantTable::Tenants& set, auto belongs) {
        return std::ranges::equal(set, read | std::views::filter(belongs), {}, &Tenant::record);
    };
    using enum mqtt::TenantAccess;
    REQUIRE(holds(tenants->all(), [](const auto& each) { return !each.removed; }));
    REQUIRE(holds(tenants->tombstones(), [](const auto& each) { return each.removed; }));
    REQUIRE(holds(tenants->leaving(), [](const auto& each) { return each.removing; }));
    REQUIRE(holds(tenants->open(), [](const auto& each) { return each.access == Open; }));
    REQUIRE(holds(tenants->unmarked(),
                  [](const auto& each) { return each.access == Unmarked && !each.gone(); }));
    REQUIRE(std::ranges::all_of(read, [&](const mqtt::TenantRecord& each) {
        const Tenant* const own = tenants->named(each.name);
        return tenants->owner_of(each.prefix + "x") == own &&
               tenants->overlapping(each.prefix + "x/") == std::vector{own};
    }));
    REQUIRE(
        std::cmp_equal(tenants->overlapping("g0/").size(),
                       std::ranges::count(read, '0', [](auto& each) { return each.prefix[1]; })));
}

void check_queues_and_members(const UserTable& table) {
    std::vector<QueueRecord> queues;
    std::vector<UserTable::Entry> members;
    for (const UserTable::Entry& entry : table.entries()) {
        if (auto record = QueueRecord::parse(entry.first, entry.second)) queues.push_back(*record);
        if (entry.second.ends_with("$tenant:t1") && entry.first >= "n2") members.push_back(entry);
    }
    REQUIRE(std::ranges::equal(table.queues()->all(), queues));
    std::vector<UserTable::Entry> found;
    table.scan_users("t1", "n2", [&found](const UserTable::Entry& entry) {
        found.push_back(entry);
        return true;
    });
    REQUIRE(found == members);
}

}  // namespace

TEST_CASE("The tenants, queues and members of a table are those of its records") {
    Random random(92);
    UserTable table;
    for (int round = 0; round < 1200; ++round) {
        const UserTable before = std::exchange(table, changed_at_random(table, random));
        // One record is of one kind, so one of them is shared.
        REQUIRE((before.tenants() == table.tenants() || before.queues() == table.queues()));
        if (round % 20 != 0) continue;
        for (const UserTable* const each : {&before, &std::as_const(table)}) {
            check_tenants(*each);
            check_queues_and_members(*each);
        }
    }
}

TEST_CASE("A shard that follows the changes declares the queues that a new leader would") {
    const formats::RecordedShard shard;
    const auto logger = Logger::open({.level = LogLevel::Error});
    const Log log(*logger.value(), "test");
    using Declared = std::map<std::string, QueueSettings>;
    const auto follow = [&](QueueReconciler& reconciler, const UserTable& table, Declared& out) {
        reconciler.follow({table.queues(), 7}, shard.state, [&out](const DeclareQueue& each) {
            const std::string group(each.group);
            REQUIRE(each.settings !=
                    (out.contains(group) ? std::optional(out[group]) : std::nullopt));
            out.erase(group);
            if (each.settings) out.emplace(group, *each.settings);
        });
    };
    Random random(92);
    UserTable table;
    QueueReconciler following({ShardId(1), {2, 0}}, log);
    Declared followed;
    for (int round = 0; round < 150; ++round) {
        for (uint64_t changes = random.below(12); changes > 0; --changes)
            table = changed_at_random(table, random);
        follow(following, table, followed);
        QueueReconciler elected({ShardId(1), {2, 0}}, log);
        Declared whole;
        follow(elected, table, whole);
        REQUIRE(followed == whole);
    }
    CHECK(followed.size() > 50);
}

TEST_CASE("Finding one change takes at most twice as much beside ten times as many records") {
    const auto work = [](int count) {
        UserTable table;
        for (int at = 0; at < count; ++at)
            table.append(fmt::format("u{:06}", at), "!");
        std::size_t looked = 0;
        for (int at = 0; at < count; at += count / 10) {
            const UserTable next = changed(table, fmt::format("u{:06}x", at), "!");
            int changes = 0;
            looked += next.entries().changes_since(table.entries(), [&](auto, auto) { ++changes; });
            CHECK(changes == 1);
        }
        return looked;
    };
    CHECK(work(30'000) <= 2 * work(3000));
}

}  // namespace quorate::cluster
