// libFuzzer target: any bytes as a file with queue rules.
// Oracle: refused with a message that names the file, or accepted; then every rule has limits that
// a shard reads back unchanged, and a client named after a rule's patterns is given limits.
#include <cstdint>
#include <cstdlib>
#include <string>
#include <string_view>

#include "broker/queues/queue_rules.h"

namespace quorate::broker {
namespace {

void check_rule(const QueueRules& rules, const QueueRule& rule) {
    std::string bytes;
    RecordWriter out(bytes);
    rule.limits.write(out);
    RecordReader in(bytes);
    if (cluster::QueueLimits::read(in) != rule.limits || !in.finished()) std::abort();
    // A pattern matches its own text, since a star also stands for a star.
    Principal who;
    if (!rule.users.empty()) who.username = rule.users.back();
    if (!rule.client_ids.empty()) who.client_id = rule.client_ids.back();
    who.groups = rule.groups;
    if (!rules.resolve(who)) std::abort();
}

}  // namespace
}  // namespace quorate::broker

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    using namespace quorate;
    const std::string_view text(reinterpret_cast<const char*>(data), size);
    const auto rules =
        broker::QueueRules::parse(text, "fuzz", {1000, 4096, cluster::QueuePolicy::Pace});
    if (!rules) {
        if (!rules.error().message.starts_with("fuzz:")) std::abort();
        return 0;
    }
    if (rules->rules().empty()) std::abort();
    for (const broker::QueueRule& rule : rules->rules())
        broker::check_rule(*rules, rule);
    return 0;
}
