#include "broker/admin/queues/queue_views.h"

#include <array>
#include <charconv>

#include <grpcpp/support/status.h>

#include <fmt/format.h>

#include "broker/admin/services/shard_leaders.h"
#include "broker/admin/tenants/tenant_views.h"
#include "broker/inspect/requests.h"
#include "broker/tenants/tenant_table.h"
#include "proto/mqtt/mount.h"
#include "proto/mqtt/tenant_reach.h"
#include "proto/mqtt/topic.h"
#include "proto/mqtt/utf8.h"

namespace quorate::broker {
namespace {

// By cluster::QueuePolicy.
constexpr std::array<std::string_view, 4> kFullNames{"drop_oldest", "drop_newest", "reject",
                                                     "pace"};
constexpr uint32_t kDeclaredMessagesMax = 12'000'000;
constexpr std::size_t kDeclaredFilterBytesMax = 1024;

// Null: they are valid, and `record` has them.
const char* take_settings(const v1::QueueSettings& given, cluster::QueueRecord& record) {
    cluster::QueueSettings& settings = record.settings;
    // The default count must not end a queue before the size that it was given.
    if (given.has_max_bytes() &&
        settings.limits.messages_max == cluster::QueueRecord().settings.limits.messages_max)
        settings.limits.messages_max = kDeclaredMessagesMax;
    if (given.has_max_messages()) settings.limits.messages_max = given.max_messages();
    if (given.has_max_bytes()) settings.limits.bytes_max = given.max_bytes();
    if (given.has_max_age_seconds()) settings.age_s = given.max_age_seconds();
    if (given.has_max_deliveries()) settings.deliveries_max = given.max_deliveries();
    if (given.has_emqx()) record.emqx = given.emqx();
    if (given.has_full()) {
        const auto* const found = std::ranges::find(kFullNames, given.full());
        if (found == kFullNames.end())
            return "full: expected pace, reject, drop_oldest or drop_newest";
        settings.limits.policy = static_cast<cluster::QueuePolicy>(found - kFullNames.begin());
    }
    if (settings.limits.messages_max == 0 || settings.limits.messages_max > kDeclaredMessagesMax)
        return "max_messages: expected 1 to 12000000";
    if (settings.limits.bytes_max == 0 || settings.limits.bytes_max > uint64_t{1} << 50U)
        return "max_bytes: expected 1 byte to 1 PiB";
    return settings.deliveries_max > cluster::QueueSettings::kDeliveriesMax
               ? "max_deliveries: expected 0 to 1000"
               : nullptr;
}

// Null: it is valid, and `settings` has it.
const char* take_cross_tenant(const AdminTarget& target, const v1::DeclaredQueuePutRequest& request,
                              bool is_new, cluster::QueueSettings& settings) {
    using enum cluster::CrossTenant;
    const v1::QueueSettings& given = request.settings();
    if (!request.tenant().empty())
        return given.cross_tenant() ? "cross_tenant: a tenant's queue gets only its own topics"
                                    : nullptr;
    // Below that level every queue stores the messages of tenants.
    if (!target.membership.has(cluster::Feature::ClosedRights))
        return given.has_cross_tenant() && !given.cross_tenant()
                   ? "cross_tenant: false requires feature level 18; finish the upgrade first"
                   : nullptr;
    if (is_new) settings.cross_tenant = NotAsked;
    if (given.has_cross_tenant()) settings.cross_tenant = given.cross_tenant() ? Yes : No;
    return nullptr;
}

// Null: they are valid, and `jobs` has them.
const char* take_job_settings(const AdminTarget& target, const v1::QueueSettings& given,
                              cluster::JobSettings& jobs) {
    if (given.prefetch() > UINT16_MAX) return "prefetch: expected 1 to 65535, or auto";
    if (given.has_qos0() && given.qos0() != "persist" && given.qos0() != "live")
        return "qos0: expected persist or live";
    if (given.has_retry_delay_ms()) jobs.retry_delay_ms = given.retry_delay_ms();
    if (given.has_retry_delay_max_ms()) jobs.retry_delay_max_ms = given.retry_delay_max_ms();
    if (given.has_ack_timeout_ms()) jobs.ack_timeout_ms = given.ack_timeout_ms();
    if (given.has_prefetch()) jobs.prefetch = static_cast<uint16_t>(given.prefetch());
    if (given.has_qos0()) jobs.persists_qos0 = given.qos0() == "persist";
    if (jobs.retry_delay_ms > jobs.retry_delay_max_ms)
        return "retry_delay: expected at most retry_delay_max, which is 5m by default; set both";
    if (jobs != cluster::JobSettings() && !target.membership.has(cluster::Feature::KeptMessages))
        return "retry_delay, retry_delay_max, ack_timeout, prefetch and qos0 require feature level "
               "18; finish the upgrade first";
    return nullptr;
}

const char* qos0_name(const cluster::JobSettings& jobs) {
    return jobs.persists_qos0 ? "persist" : "live";
}

}  // namespace

mqtt::Mount mount_of_queue(const cluster::UserTable& records, const cluster::QueueRecord& queue) {
    const auto tenant = stored_tenant(records, mqtt::tenant_of_share_name(queue.name));
    return tenant ? mqtt::Mount::of_tenant(tenant->name, tenant->prefix) : mqtt::Mount();
}

std::string WaitingId::text() const {
    return fmt::format("{}-{}-{}", shard.value(), key.due.value(), key.body.value());
}

std::optional<WaitingId> WaitingId::parse(std::string_view text) {
    std::array<uint64_t, 3> numbers{};
    for (uint64_t& number : numbers) {
        const std::string_view digits =
            text.substr(0, &number == &numbers.back() ? text.size() : text.find('-'));
        const auto [end, error] =
            std::from_chars(digits.data(), digits.data() + digits.size(), number);
        if (error != std::errc() || end != digits.data() + digits.size()) return std::nullopt;
        text.remove_prefix(std::min(text.size(), digits.size() + 1));
    }
    if (numbers[0] > UINT16_MAX) return std::nullopt;
    return WaitingId{ShardId(static_cast<uint32_t>(numbers[0])),
                     {ClusterTime(numbers[1]), cluster::BodyId(numbers[2])}};
}

std::string comparable_settings(cluster::QueueSettings settings) {
    settings.cluster = 0;
    settings.chosen = false;
    settings.keeps_old_policy = false;
    std::string bytes;
    RecordWriter out(bytes);
    settings.write(out);
    return bytes;
}

std::string stored_queue_name(std::string_view name, std::string_view tenant) {
    return tenant.empty() ? std::string(name)
                          : mqtt::Mount::of_tenant(tenant, "unused/").share_name(name);
}

std::optional<cluster::QueueRecord> stored_queue(const cluster::UserTable& records,
                                                 std::string_view stored_name) {
    const std::string key = std::string(cluster::kQueueKeyPrefix).append(stored_name);
    const std::string* const text = records.find(key);
    return text != nullptr ? cluster::QueueRecord::parse(key, *text) : std::nullopt;
}

Result<cluster::QueueRecord> wanted_queue(const AdminTarget& target,
                                          const v1::DeclaredQueuePutRequest& request,
                                          const mqtt::TenantRecord* tenant,
                                          const std::optional<cluster::QueueRecord>& base) {
    const auto invalid = [&request](std::string_view why) {
        return Error{ErrorCode::InvalidArgument,
                     fmt::format("queue {:.64}: {}", request.name(), why)};
    };
    if (mqtt::tenant_name_fault(request.name()) != nullptr)
        return invalid(
            "expected a name of 1 to 63 letters, digits, '-', '_' and '.' that begins with a "
            "letter or digit");
    if (!request.tenant().empty() && (tenant == nullptr || tenant->removing))
        return Error{ErrorCode::NotFound,
                     fmt::format("tenant {:.64} does not exist", request.tenant())};
    cluster::QueueRecord record = base.value_or(cluster::QueueRecord());
    record.name = stored_queue_name(request.name(), request.tenant());
    const std::string& filter = request.filter();
    if (!base || !filter.empty()) {
        if (!mqtt::valid_topic_filter(filter) || filter.size() > kDeclaredFilterBytesMax ||
            mqtt::has_control_character(filter) || filter.starts_with("$share/") ||
            filter.starts_with(mqtt::kQueuePrefix))
            return invalid(
                "expected a topic filter of at most 1024 bytes, without $share/ or $queue/");
        record.filter = tenant != nullptr
                            ? mqtt::Mount::of_tenant(tenant->name, tenant->prefix).topic(filter)
                            : filter;
    }
    if (const char* const fault = take_settings(request.settings(), record)) return invalid(fault);
    if (const char* fault = take_job_settings(target, request.settings(), record.settings.jobs))
        return invalid(fault);
    if (request.settings().has_full() && target.membership.has(cluster::Feature::KeptMessages))
        record.settings.chosen = true;
    if (const char* const fault = take_cross_tenant(target, request, !base, record.settings))
        return invalid(fault);
    return record;
}

std::string reach_warning(const cluster::QueueRecord& record, const TenantTable* tenants) {
    if (tenants == nullptr || record.settings.cross_tenant != cluster::CrossTenant::NotAsked)
        return {};
    if (!tenants->all().empty() && mqtt::reaches_below(record.filter, "$dead-letter/"))
        return "the queue stores the dead letters of tenants' messages only with --cross-tenant";
    const auto is_reached = [&record](const Tenant& each) {
        return !each.record.removed &&
               mqtt::reaches_tenant(record.filter, each.record.name, each.record.prefix);
    };
    const Tenant* reached = nullptr;
    // The levels before the first wildcard narrow the search, if there are any.
    const std::string levels = (record.filter + '/').substr(0, record.filter.find_first_of("+#"));
    if (levels.empty() || levels.starts_with('$')) {
        const auto found = std::ranges::find_if(tenants->all(), is_reached);
        if (found != tenants->all().end()) reached = &*found;
    } else {
        for (const Tenant* const each : tenants->overlapping(levels)) {
            if (is_reached(*each) && (reached == nullptr || each->name() < reached->name()))
                reached = each;
        }
    }
    if (reached == nullptr) return {};
    return fmt::format(
        "the filter also matches topics of tenants, such as {}, which the queue stores only with "
        "--cross-tenant",
        reached->name());
}

std::string audited_queue(const std::optional<cluster::QueueRecord>& record) {
    if (!record) return "none";
    const cluster::QueueSettings& settings = record->settings;
    const cluster::JobSettings& jobs = settings.jobs;
    constexpr std::array kCrossing{"", "", ", cross_tenant false", ", cross_tenant true"};
    return fmt::format(
        "filter {}, max_messages {}, max_bytes {}, full {}, max_age {}s, max_deliveries {}, emqx "
        "{}{}, retry_delay {}ms, retry_delay_max {}ms, ack_timeout {}, prefetch {}, qos0 {}",
        record->filter, settings.limits.messages_max, settings.limits.bytes_max,
        kFullNames.at(static_cast<std::size_t>(settings.limits.policy)), settings.age_s,
        settings.deliveries_max, record->emqx,
        kCrossing.at(static_cast<std::size_t>(settings.cross_tenant)), jobs.retry_delay_ms,
        jobs.retry_delay_max_ms,
        jobs.ack_timeout_ms == 0 ? "off" : fmt::format("{}ms", jobs.ack_timeout_ms),
        jobs.prefetch == 0 ? "auto" : std::to_string(jobs.prefetch), qos0_name(jobs));
}

QueueSurvey::QueueSurvey(const AdminTarget& target, std::span<const cluster::QueueRecord> queues,
                         Shards shards)
    : target_(target) {
    v1::WaitingQuestion question;
    v1::WaitingQuestion::Groups& asked = *question.mutable_groups();
    asked.set_only(!queues.empty());
    std::set<ShardId> wanted;
    for (const cluster::QueueRecord& each : queues) {
        std::vector<std::string> names = aliased_groups(each);
        names.push_back(each.group());
        names.push_back(cluster::dead_letter_group(each.group()));
        asked.mutable_also()->Add(names.begin(), names.end());
        for (const std::string& name : names)
            wanted.insert(cluster::shard_of_group(name, target.layout));
    }
    for (uint32_t shard = 0; shards == Shards::All && shard < target.layout.shards; ++shard)
        wanted.insert(ShardId(shard));
    Leaders leaders(target);
    if (shards == Shards::All) leaders.prefetch<requests::HandleWaiting>(ShardId(0), question);
    for (const ShardId shard : wanted) {
        const auto part = leaders.first_page<requests::HandleWaiting>(
            shard, question, [](const auto&) { return true; });
        if (!part.ok()) {
            ListPart{shard}.name_missing(part.error().message, missing_);
            continue;
        }
        for (const v1::WaitingPart::Group& each : part->groups()) {
            add(each);
            if (each.part() && each.queued() > 0) filled_parts_[each.group()].push_back(shard);
            if (each.queued() > 0) backlog_ends_[each.group()][shard] = each.next();
        }
    }
}

void QueueSurvey::add(const v1::WaitingPart::Group& found) {
    v1::WaitingPart::Group& sum = groups_[found.group()];
    const v1::WaitingPart::Group before = sum;
    if (!found.part()) sum = found;
    sum.set_queued(before.queued() + found.queued());
    sum.set_queued_bytes(before.queued_bytes() + found.queued_bytes());
    sum.set_held(before.held() + found.held());
    sum.set_retrying(before.retrying() + found.retrying());
    sum.set_oldest_age_seconds(std::max(before.oldest_age_seconds(), found.oldest_age_seconds()));
}

const v1::WaitingPart::Group& QueueSurvey::group(const std::string& name) const {
    const auto found = groups_.find(name);
    return found != groups_.end() ? found->second : v1::WaitingPart::Group::default_instance();
}

std::vector<ShardId> QueueSurvey::parts_with_messages(const std::string& group) const {
    const auto found = filled_parts_.find(group);
    return found != filled_parts_.end() ? found->second : std::vector<ShardId>();
}

std::map<ShardId, uint64_t> QueueSurvey::backlog_ends(const std::string& group) const {
    const auto found = backlog_ends_.find(group);
    return found != backlog_ends_.end() ? found->second : std::map<ShardId, uint64_t>();
}

std::optional<cluster::QueueRecord> QueueSurvey::undefined(const std::string& name) const {
    for (const auto& [group, found] : groups_) {
        const std::string_view share = std::string_view(group).substr(0, group.find('/'));
        if (found.settings().empty() ||
            (share != name && share != name + std::string(cluster::kDeadLetterSuffix)))
            continue;
        cluster::QueueRecord record;
        record.name = name;
        record.filter = group.substr(share.size() + 1);
        return record;
    }
    return std::nullopt;
}

std::vector<std::string> QueueSurvey::aliased_groups(const cluster::QueueRecord& record) const {
    if (!record.emqx) return {};
    const mqtt::Mount mount = mount_of_queue(*target_.definitions.users(), record);
    const std::string group =
        mount.share_name("$queue") + "/" + mount.topic(mount.own_share_name(record.name));
    return {group, group + "/" + std::string(mount.own_topic(record.filter))};
}

void QueueSurvey::describe(const cluster::QueueRecord& record, v1::DeclaredQueue& out) const {
    const mqtt::Mount mount = mount_of_queue(*target_.definitions.users(), record);
    out.set_name(std::string(mount.own_share_name(record.name)));
    out.set_filter(std::string(mount.own_topic(record.filter)));
    out.set_tenant(std::string(mount.tenant()));
    v1::QueueSettings& settings = *out.mutable_settings();
    settings.set_max_messages(record.settings.limits.messages_max);
    settings.set_max_bytes(record.settings.limits.bytes_max);
    settings.set_full(
        std::string(kFullNames.at(static_cast<std::size_t>(record.settings.limits.policy))));
    settings.set_max_age_seconds(record.settings.age_s);
    settings.set_max_deliveries(record.settings.deliveries_max);
    settings.set_emqx(record.emqx);
    const cluster::JobSettings& jobs = record.settings.jobs;
    settings.set_retry_delay_ms(jobs.retry_delay_ms);
    settings.set_retry_delay_max_ms(jobs.retry_delay_max_ms);
    settings.set_ack_timeout_ms(jobs.ack_timeout_ms);
    settings.set_prefetch(jobs.prefetch);
    settings.set_qos0(qos0_name(jobs));
    const cluster::CrossTenant crossing = record.settings.cross_tenant;
    if (crossing == cluster::CrossTenant::Yes || crossing == cluster::CrossTenant::No)
        settings.set_cross_tenant(crossing == cluster::CrossTenant::Yes);
    out.set_stores_tenants(mount.tenant().empty() && !record.settings.skips_tenants());
    out.set_owner(target_.definitions.owner_of(cluster::RecordKind::User, record.key()));
    const std::string dead = cluster::dead_letter_group(record.group());
    out.set_group("$share/" + record.group());
    out.set_dead_letter_group("$share/" + dead);
    const v1::WaitingPart::Group& own = group(record.group());
    out.set_keeps_old_policy(own.keeps_old_policy() || group(dead).keeps_old_policy());
    out.set_ready(own.routed() && own.settings() == comparable_settings(record.settings) &&
                  !group(dead).settings().empty() &&
                  !(record.settings.chosen && out.keeps_old_policy()));
    out.set_passed_over(own.passed_over());
    out.set_members(own.members());
    out.set_queued(own.queued() - own.retrying());
    out.set_open(own.held());
    out.set_retrying(own.retrying());
    out.set_oldest_age_seconds(own.oldest_age_seconds());
    out.set_queued_bytes(own.queued_bytes());
    out.set_dead_letters(group(dead).queued());
}

grpc::Status QueueSurvey::check_complete() const {
    if (missing_.empty()) return grpc::Status::OK;
    return {grpc::StatusCode::UNAVAILABLE,
            fmt::format("{} did not answer: {}", missing_[0].part(), missing_[0].why())};
}

grpc::Status QueueSurvey::check_aliases(const cluster::QueueRecord& record) const {
    for (const std::string& name : aliased_groups(record)) {
        if (!groups_.contains(name)) continue;
        return {
            grpc::StatusCode::FAILED_PRECONDITION,
            fmt::format("emqx would change the meaning of the shared group {}, which is in use; "
                        "choose another name for the queue, or unsubscribe that group's members",
                        name)};
    }
    return record.emqx ? check_complete() : grpc::Status::OK;
}

grpc::Status QueueSurvey::check_empty(const cluster::QueueRecord& record) const {
    const v1::WaitingPart::Group& own = group(record.group());
    const v1::WaitingPart::Group& dead = group(cluster::dead_letter_group(record.group()));
    const uint64_t letters = dead.queued() + dead.held();
    if (own.queued() + own.held() + letters == 0) return check_complete();
    return {grpc::StatusCode::FAILED_PRECONDITION,
            fmt::format("queue {} holds messages ({} waiting, {} unacknowledged, {} dead); "
                        "deleting it needs --delete-data",
                        record.name, own.queued(), own.held(), letters)};
}

}  // namespace quorate::broker
