#include "broker/ctl/definitions/queues.h"

#include <thread>

#include <fmt/format.h>

#include "broker/config/units.h"
#include "proto/mqtt/mount.h"

namespace quorate::ctl {
namespace {

constexpr ValueType kQueueCount{"NUMBER", "a whole number", [](std::string_view text) {
                                    return broker::parse_integer(text == "off" ? "0" : text);
                                }};
constexpr ValueType kQueueSize{
    "SIZE", "a size such as 100MiB", [](std::string_view text) {
        return broker::parse_size(text).transform([](broker::ByteSize size) { return size.value; });
    }};
constexpr ValueType kQueuePolicy{"POLICY", "pace, reject, drop_oldest or drop_newest",
                                 [](std::string_view) { return std::optional<uint64_t>(0); }};
constexpr ValueType kQueueAge{"AGE", "a duration in whole seconds, such as 90s or 7d, or off",
                              [](std::string_view text) -> std::optional<uint64_t> {
                                  const auto age =
                                      broker::parse_duration(text == "off" ? "0s" : text);
                                  if (!age || age->count() % 1000 != 0) return std::nullopt;
                                  return static_cast<uint64_t>(age->count() / 1000);
                              },
                              "s"};

std::optional<uint64_t> parse_job_delay(std::string_view text) {
    return broker::parse_duration(text).transform(
        [](auto delay) { return static_cast<uint64_t>(delay.count()); });
}

constexpr ValueType kJobDelay{"DELAY", "a duration of at most 49d, such as 500ms or 5m",
                              parse_job_delay, "ms"};
constexpr ValueType kJobTimeout{
    "LIMIT", "a duration of at most 49d, such as 30s, or off",
    [](std::string_view text) { return parse_job_delay(text == "off" ? "0s" : text); }, "ms"};
constexpr ValueType kJobPrefetch{"NUMBER", "1 to 65535, or auto",
                                 [](std::string_view text) -> std::optional<uint64_t> {
                                     if (text == "auto") return 0;
                                     const uint64_t jobs = broker::parse_integer(text).value_or(0);
                                     if (jobs == 0 || jobs > UINT16_MAX) return std::nullopt;
                                     return jobs;
                                 }};
constexpr ValueType kJobQos0{
    "MODE", "persist or live", [](std::string_view text) {
        return text == "persist" || text == "live" ? std::optional<uint64_t>(0) : std::nullopt;
    }};

constexpr auto kQueueKeys = std::to_array<Key>({
    {"name", "name", &kTextValue},
    {"filter", "filter", &kTextValue},
    {"tenant", "tenant", &kTextValue},
    {"max_messages", "settings.max_messages", &kQueueCount,
     "Its limit in messages (default: 1000000, or 12000000 with --max-bytes)", "1000000"},
    {"max_bytes", "settings.max_bytes", &kQueueSize, "Its limit in bytes (default: 1GiB)",
     "1073741824"},
    {"full", "settings.full", &kQueuePolicy,
     "What happens at a limit. pace slows publishers and then refuses them, with or without a "
     "worker; reject only refuses (default: pace)",
     "pace", nullptr, nullptr, "pace reject drop_oldest drop_newest"},
    {"max_age", "settings.max_age_seconds", &kQueueAge,
     "Drop a message that has waited this long, such as 7d (default: off)", "0"},
    {"max_deliveries", "settings.max_deliveries", &kQueueCount,
     "Make a job a dead letter after this many failed attempts (default: off)", "0"},
    {"retry_delay", "settings.retry_delay_ms", &kJobDelay,
     "How long a job waits after its first failed attempt; it then doubles (default: 1s)", "1000"},
    {"retry_delay_max", "settings.retry_delay_max_ms", &kJobDelay,
     "The longest wait between two attempts (default: 5m)", "300000"},
    {"ack_timeout", "settings.ack_timeout_ms", &kJobTimeout,
     "An attempt has failed if its worker does not answer for this long, or off (default: 5m)",
     "300000"},
    {"prefetch", "settings.prefetch", &kJobPrefetch,
     "The most jobs that one worker holds; auto follows its speed, from 20 up (default: auto)",
     "0"},
    {"qos0", "settings.qos0", &kJobQos0,
     "persist stores a QoS 0 publish as a job; live gives it only to a connected worker (default: "
     "persist)",
     "persist", nullptr, nullptr, "persist live"},
    {"emqx", "settings.emqx", &kSwitchValue,
     "Workers may also subscribe to $queue/NAME and $queue/NAME/FILTER", "false", "--no-emqx",
     "Take --emqx back"},
    {"cross_tenant", "settings.cross_tenant", &kSwitchValue,
     "Also store the messages of tenants; a worker needs a cross_tenant rule to read them", "",
     "--no-cross-tenant",
     "Store no tenant's messages, which is the default, and do not warn of that"},
});

constexpr std::string_view kOldPolicyLine = "keeps_old_policy: true\n";

// Empty for a queue outside tenants.
std::string tenant_of_title(const std::string& title) {
    return title.substr(0, title.contains('/') ? title.find('/') : 0);
}

Status read_queues(const YAML::Node& document, const Definition& file, Definitions& out) {
    v1::DeclaredQueuePutRequest put;
    const auto finish = [&put]() -> Result<std::string> {
        if (put.name().empty() || put.filter().empty())
            return Error{ErrorCode::InvalidArgument, "expected a name and a filter"};
        // It is the only value for a tenant's queue, so the server does not store it.
        if (!put.tenant().empty() && !put.settings().cross_tenant())
            put.mutable_settings()->clear_cross_tenant();
        // The server does the same, but `apply` compares the settings before it sends them.
        if (put.settings().has_max_bytes() && !put.settings().has_max_messages())
            put.mutable_settings()->set_max_messages(kQueueMessagesMax);
        return queue_title(put);
    };
    return read_entries(document, file.file,
                        {kQueues, kQueueKeys, "{name: jobs, filter: jobs/#}", put, finish}, out);
}

Outcome list_stored_queues(Plan& plan, Listing& out) {
    v1::DeclaredQueueListReply stored;
    if (auto refusal = plan.client.call({"Queues.DeclaredQueueList"}, stored)) return refusal;
    for (const v1::DeclaredQueue& each : stored.queues()) {
        out.records[queue_title(each)] = {
            key_lines(kQueueKeys, each).append(each.keeps_old_policy() ? kOldPolicyLine : ""),
            each.owner()};
    }
    return std::nullopt;
}

Outcome compare_queues(Plan& plan, std::span<Definition> wanted, std::span<Definition> /*gone*/) {
    std::set<std::string_view> pruned;
    for (const Definition& tenant : plan.state.of(kTenants)) {
        if (tenant.removed()) pruned.insert(tenant.name);
    }
    for (Definition& each : wanted) {
        const auto put = entry_of<v1::DeclaredQueuePutRequest>(each);
        each.after = key_lines(kQueueKeys, put);
        // To name the policy ends this state, even if it is the same policy.
        if (each.before.ends_with(kOldPolicyLine) && !put.settings().has_full())
            each.after += kOldPolicyLine;
        if (pruned.contains(put.tenant()))
            return Refusal{
                ExitCode::Usage,
                each.error(fmt::format("the tenant of queue {} would not exist", each.name))
                    .message};
    }
    return std::nullopt;
}

void stage_queues(const Plan& plan, std::span<const Definition> batch, v1::ApplyStageRequest& to) {
    std::set<std::string> owners;
    std::set<std::string> filters;  // of the queues outside tenants
    for (const Definition& each : batch) {
        const std::string tenant = tenant_of_title(each.name);
        if (each.removed()) {
            v1::DeclaredQueueRequest& gone = *to.add_remove_queues();
            gone.set_tenant(tenant);
            gone.set_name(each.name.substr(tenant.empty() ? 0 : tenant.size() + 1));
            continue;
        }
        const auto& put = *to.add_queues() = entry_of<v1::DeclaredQueuePutRequest>(each);
        tenant.empty() ? filters.insert(put.filter()) : owners.insert(tenant);
    }
    const auto begins_a_filter = [&filters](const std::string& start) {
        const auto next = filters.lower_bound(start);
        return next != filters.end() && next->starts_with(start);
    };
    for (const Definition& each : plan.state.of(kTenants)) {
        if (each.removed()) break;
        const auto tenant = entry_of<v1::TenantPutRequest>(each);
        // The level of the prefix belongs to the tenant too.
        if (owners.contains(each.name) || begins_a_filter(mqtt::tenant_root(each.name)) ||
            begins_a_filter(tenant.prefix().substr(0, tenant.prefix().size() - 1)))
            *to.add_queue_tenants() = tenant;
    }
}

// A queue keeps messages only once its shard knows of it, and a script may publish next.
Outcome await_queues(Plan& plan) {
    if (plan.request.dry_run) return std::nullopt;
    const auto until = std::chrono::steady_clock::now() + plan.request.timeout / 2;
    do {
        v1::DeclaredQueueListReply reply;
        if (auto refusal = plan.client.call({"Queues.DeclaredQueueList"}, reply)) return refusal;
        if (std::ranges::all_of(reply.queues(), &v1::DeclaredQueue::ready)) return std::nullopt;
        std::this_thread::sleep_for(std::chrono::milliseconds(50));
    } while (std::chrono::steady_clock::now() < until);
    return Refusal{
        ExitCode::Unavailable,
        "the files are applied, but a queue is not ready yet; see `quoratectl queue declared`"};
}

}  // namespace

const DefinitionKind kQueues{.name = "queue",
                             .plural = "declared queues",
                             .section = "queues",
                             .count_max = 2000,
                             .file_bytes_max = 4U << 20U,
                             .read = read_queues,
                             .list = list_stored_queues,
                             .compare = compare_queues,
                             .stage = stage_queues,
                             .settle = await_queues};

std::span<const Key> queue_keys() {
    return kQueueKeys;
}

}  // namespace quorate::ctl
