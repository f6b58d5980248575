#include "broker/ctl/queue_file.h"

#include <algorithm>

#include <fmt/format.h>
#include <yaml-cpp/yaml.h>

#include "broker/config/units.h"
#include "proto/base/text_file.h"

namespace quorate::ctl {

const char* set_queue_setting(std::string_view key, const std::string& text,
                              v1::QueueSettings& to) {
    const auto small = [](std::optional<uint64_t> number) {
        return number && *number <= UINT32_MAX;
    };
    const std::optional<uint64_t> number = text == "off" ? 0 : broker::parse_integer(text);
    if (key == "full") {
        to.set_full(text);
    } else if (key == "emqx" || key == "cross_tenant") {
        if (text != "true" && text != "false") return "true or false";
        key == "emqx" ? to.set_emqx(text == "true") : to.set_cross_tenant(text == "true");
    } else if (key == "max_bytes") {
        const std::optional<broker::ByteSize> size = broker::parse_size(text);
        if (!size) return "a size such as 100MiB";
        to.set_max_bytes(size->value);
    } else if (key == "max_age") {
        const auto age = text == "off" ? broker::Milliseconds(0) : broker::parse_duration(text);
        if (!age || age->count() % 1000 != 0 || !small(age->count() / 1000))
            return "a duration in whole seconds, such as 90s or 7d, or off";
        to.set_max_age_seconds(static_cast<uint32_t>(age->count() / 1000));
    } else if (key == "max_messages" || key == "max_deliveries") {
        if (!small(number)) return "a whole number";
        const auto most = static_cast<uint32_t>(number.value_or(0));
        key == "max_messages" ? to.set_max_messages(most) : to.set_max_deliveries(most);
    } else {
        return "one of the keys name, filter, tenant, max_messages, max_bytes, full, max_age, "
               "max_deliveries, emqx and cross_tenant";
    }
    return nullptr;
}

std::string queue_lines(const std::string& filter, const v1::QueueSettings& settings) {
    return fmt::format(
        "filter: {}\nmax_messages: {}\nmax_bytes: {}\nfull: {}\nmax_age: {}s\nmax_deliveries: "
        "{}\nemqx: {}\n{}",
        filter, settings.has_max_messages() ? settings.max_messages() : kQueueMessagesDefault,
        settings.has_max_bytes() ? settings.max_bytes() : kQueueBytesDefault,
        settings.has_full() ? settings.full() : "pace", settings.max_age_seconds(),
        settings.max_deliveries(), settings.emqx(),
        settings.has_cross_tenant() ? fmt::format("cross_tenant: {}\n", settings.cross_tenant())
                                    : "");
}

Status read_queues(const YAML::Node& document, std::string_view file,
                   std::vector<v1::DeclaredQueuePutRequest>& out) {
    const auto problem = [file](const YAML::Node& at, const std::string& what) {
        return TextLine{file, static_cast<std::size_t>(at.Mark().line + 1), {}}.error(what);
    };
    const YAML::Node list = document["queues"];
    if (document.size() != 1) return problem(document, "expected no other key beside queues");
    // An empty list may be half written, and the queues would be pruned.
    if (!list.IsSequence() || list.size() == 0)
        return problem(document, "queues: expected a list, such as [{name: jobs, filter: jobs/#}]");
    for (const YAML::Node& entry : list) {
        if (!entry.IsMap())
            return problem(entry, "expected a map, such as {name: jobs, filter: jobs/#}");
        v1::DeclaredQueuePutRequest queue;
        for (const auto& each : entry) {
            const std::string key = each.first.Scalar();
            const char* expected =
                each.second.IsScalar()
                    ? nullptr
                    : "a single value; put a filter that begins with # in quotes";
            if (expected == nullptr && (key == "name" || key == "filter" || key == "tenant")) {
                *(key == "name"     ? queue.mutable_name()
                  : key == "filter" ? queue.mutable_filter()
                                    : queue.mutable_tenant()) = each.second.Scalar();
            } else if (expected == nullptr) {
                expected = set_queue_setting(key, each.second.Scalar(), *queue.mutable_settings());
            }
            if (expected != nullptr)
                return problem(each.first, fmt::format("{:.40}: expected {}", key, expected));
        }
        if (queue.name().empty() || queue.filter().empty())
            return problem(entry, "expected a name and a filter");
        if (std::ranges::any_of(
                out, [&](const auto& other) { return queue_title(other) == queue_title(queue); }))
            return problem(entry, fmt::format("queue {:.64} is listed twice", queue.name()));
        // It is the only value for a tenant's queue, so the server does not store it.
        if (!queue.tenant().empty() && !queue.settings().cross_tenant())
            queue.mutable_settings()->clear_cross_tenant();
        // The server does the same, but `apply` compares the settings before it sends them.
        if (queue.settings().has_max_bytes() && !queue.settings().has_max_messages())
            queue.mutable_settings()->set_max_messages(kQueueMessagesMax);
        out.push_back(std::move(queue));
    }
    return {};
}

}  // namespace quorate::ctl
