#include "cluster/meta/queue_table.h"

#include <charconv>

#include <fmt/format.h>

#include "proto/mqtt/mount.h"
#include "proto/mqtt/topic.h"

namespace quorate::cluster {

std::string QueueRecord::text() const {
    const JobSettings& jobs = settings.jobs;
    int version = settings.chosen ? 2 : 1;
    if (settings.cross_tenant != CrossTenant::Unmarked) version = 3;
    if (jobs != JobSettings()) version = 4;
    std::string marks;
    if (version >= 3) {
        marks = fmt::format("{} {} ", settings.chosen ? 1 : 0,
                            static_cast<unsigned>(settings.cross_tenant));
    }
    if (version == 4) {
        marks += fmt::format("{} {} {} {} {} ", jobs.retry_delay_ms, jobs.retry_delay_max_ms,
                             jobs.ack_timeout_ms, jobs.prefetch, jobs.persists_qos0 ? 1 : 0);
    }
    return fmt::format("{} {} {} {} {} {} {} {}{}", version, settings.limits.messages_max,
                       settings.limits.bytes_max, static_cast<unsigned>(settings.limits.policy),
                       settings.age_s, settings.deliveries_max, emqx ? 1 : 0, marks, filter);
}

std::optional<QueueRecord> QueueRecord::parse(std::string_view key, std::string_view text) {
    if (!key.starts_with(kQueueKeyPrefix)) return std::nullopt;
    const auto take = [&text](auto& number) {
        const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
        text.remove_prefix(static_cast<std::size_t>(end - text.data()));
        if (error != std::errc() || !text.starts_with(' ')) return false;
        text.remove_prefix(1);
        return true;
    };
    QueueRecord record{std::string(key.substr(kQueueKeyPrefix.size())), {}};
    QueueSettings& settings = record.settings;
    unsigned version = 0;
    unsigned policy = 0;
    unsigned emqx = 0;
    if (!take(version) || !take(settings.limits.messages_max) || !take(settings.limits.bytes_max) ||
        !take(policy) || !take(settings.age_s) || !take(settings.deliveries_max) || !take(emqx))
        return std::nullopt;
    unsigned chosen = version == 2 ? 1 : 0;
    unsigned cross = 0;
    if (version >= 3 &&
        (!take(chosen) || !take(cross) || chosen > 1 || (version == 3 && cross == 0) ||
         cross > static_cast<unsigned>(CrossTenant::Yes)))
        return std::nullopt;
    JobSettings& jobs = settings.jobs;
    unsigned persists = 1;
    if (version == 4 &&
        (!take(jobs.retry_delay_ms) || !take(jobs.retry_delay_max_ms) ||
         !take(jobs.ack_timeout_ms) || !take(jobs.prefetch) || !take(persists) || persists > 1))
        return std::nullopt;
    jobs.persists_qos0 = persists == 1;
    record.filter = text;
    const std::string whole = "$share/" + record.group();
    const auto parsed = mqtt::parse_filter(whole);
    if (version < 1 || version > 4 || policy > static_cast<unsigned>(QueuePolicy::Pace) ||
        emqx > 1 || settings.limits.messages_max == 0 ||
        settings.deliveries_max > QueueSettings::kDeliveriesMax || !parsed ||
        parsed->share_name != record.name)
        return std::nullopt;
    settings.limits.policy = static_cast<QueuePolicy>(policy);
    settings.chosen = chosen == 1;
    settings.cross_tenant = static_cast<CrossTenant>(cross);
    record.emqx = emqx == 1;
    return record;
}

std::ranges::subrange<QueueTable::Queues::Iterator> QueueTable::of_tenant(
    std::string_view tenant, std::string_view start) const {
    std::string prefix = mqtt::Mount::of_tenant(tenant, "_/").share_name("_");
    prefix.pop_back();
    if (start > prefix && !start.starts_with(prefix)) return {};
    return records_.below(prefix, start.starts_with(prefix) ? start.substr(prefix.size()) : "");
}

const QueueRecord* QueueTable::of_group(std::string_view share_name,
                                        std::string_view filter) const {
    const QueueRecord* found = find(share_name);
    if (found == nullptr && share_name.ends_with(kDeadLetterSuffix))
        found = find(share_name.substr(0, share_name.size() - kDeadLetterSuffix.size()));
    return found != nullptr && found->filter == filter ? found : nullptr;
}

}  // namespace quorate::cluster
