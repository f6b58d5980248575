#include "broker/connector/definition/definition.h"

#include <algorithm>
#include <array>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "broker/connector/api/dead_letter.h"
#include "broker/connector/definition/newer_keys.h"
#include "broker/connector/definition/reading.h"
#include "broker/connector/definition/redaction.h"
#include "broker/connector/sql/sql_statement.h"
#include "proto/base/text.h"
#include "proto/mqtt/foreign_topics.h"
#include "proto/mqtt/topic.h"

namespace quorate::broker::connector {
namespace {

constexpr mqtt::TopicLimits kDefaultTopicLimits;

// Requires: the connector is a bridge.
std::vector<Element>& bridge_keys(Element& connector) {
    return std::ranges::find(connector.children, "mqtt", &Element::key)->children;
}

bool has_key(const Element& connector, std::string_view key) {
    return std::ranges::count(connector.children, key, &Element::key) > 0;
}

// Null after a mistake.
const Kind* read_kind(Section& connector, const Element& element, std::span<const Kind> kinds) {
    const Kind* found = nullptr;
    std::vector<std::string_view> keys;
    for (const Kind& kind : kinds) {
        keys.push_back(kind.key);
        if (!has_key(element, kind.key)) continue;
        if (found != nullptr) {
            connector.fail(kind.key,
                           fmt::format("it has both {} and {}; define a connector for each",
                                       found->key, kind.key));
        }
        found = &kind;
    }
    if (found == nullptr) {
        // Only here may a misspelt key be taken for that of a kind.
        for (const std::string_view key : keys)
            (void)connector.has(key);
        connector.fail("", fmt::format("it needs one of the keys {}", fmt::join(keys, ", ")));
    } else if (found->read == nullptr) {
        std::string cause = fmt::format("this build lacks {}", found->key);
        if (!found->build_option.empty())
            cause += fmt::format("; it needs the build option -D{}=ON", found->build_option);
        if (!found->remedy.empty()) cause += fmt::format(". {}", found->remedy);
        connector.fail(found->key, cause);
    }
    return connector.failed() ? nullptr : found;
}

std::vector<std::string> read_nodes(Section& connector) {
    constexpr std::size_t kNodeNameBytesMax = 255;
    std::vector<std::string> nodes = connector.texts("nodes");
    for (const std::string& node : nodes) {
        if (!is_printable_name(node, kNodeNameBytesMax) || node.find(',') != std::string::npos)
            connector.fail("nodes", "nodes: expected a list of node names, such as [n1, n2]");
    }
    return nodes;
}

void read_queue(Section& connector, bool bytes_required, Settings& out) {
    constexpr uint64_t kBytesDefault = uint64_t{16} << 20U;
    constexpr std::array kPolicies{cluster::QueuePolicy::DropOldest,
                                   cluster::QueuePolicy::DropNewest, cluster::QueuePolicy::Reject};
    Section queue = connector.section("queue");
    if (bytes_required && !queue.has("bytes")) {
        queue.fail("bytes",
                   "queue.bytes is required: it limits the disk space that messages take while "
                   "the remote system is down, as in queue: {bytes: 1GiB}");
    }
    cluster::QueueLimits& limits = out.queue;
    limits.messages_max = static_cast<uint32_t>(
        queue.number("messages", {1, kQueueMessagesMax}, kQueueMessagesMax * out.partitions));
    limits.bytes_max = queue.size("bytes", {1024, uint64_t{1} << 40U},
                                  bytes_required ? std::nullopt : std::optional(kBytesDefault));
    limits.policy = kPolicies[queue.choice("full", {"drop_oldest", "drop_newest", "reject"}, 2)];
    limits.by_default = !queue.has("full");
    out.named.messages = queue.has("messages");
}

cluster::QueueLimits read_log_limits(Section history) {
    using namespace std::chrono_literals;
    cluster::QueueLimits limits;
    const Section::Milliseconds age = history.duration("age", {10s, std::chrono::days(3650)});
    limits.history_age_s =
        static_cast<uint32_t>(std::chrono::ceil<std::chrono::seconds>(age).count());
    limits.bytes_max = history.size("bytes", {uint64_t{1} << 20U, kHistoryBytesMax});
    limits.messages_max = kQueueMessagesMax;
    limits.policy = cluster::QueuePolicy::DropOldest;
    return limits;
}

std::string read_dead_letter(Section& connector, const std::string& name) {
    std::string topic = connector.text("dead_letter", fmt::format("$dead-letter/{}", name));
    if (!mqtt::valid_topic_name(topic) || !mqtt::within_limits(topic, kDefaultTopicLimits)) {
        connector.fail("dead_letter",
                       fmt::format("dead_letter: expected a topic without wildcards, of at most {} "
                                   "bytes and {} levels",
                                   kDefaultTopicLimits.bytes_max, kDefaultTopicLimits.levels_max));
    } else if (*mqtt::Levels(topic) == "$SYS") {
        connector.fail("dead_letter", "dead_letter: only the broker publishes below $SYS");
    }
    return topic;
}

void read_dead_letter_queue(Section& connector, Settings& out) {
    constexpr uint64_t kLettersMax = 1'000'000;
    Section queue = connector.section("dead_letter_queue");
    DeadLetterLimits& limits = out.dead_letter_queue;
    limits.messages = static_cast<uint32_t>(
        queue.number("messages", {1, kLettersMax}, kQueueMessagesMax * out.partitions));
    limits.bytes = queue.size("bytes", {1024, uint64_t{1} << 40U},
                              std::max(limits.bytes, out.queue.bytes_max));
    out.named.letter_messages = queue.has("messages");
    out.named.letter_bytes = queue.has("bytes");
}

Condition read_where(Section& connector) {
    Result<Condition> where = Condition::parse(connector.text("where", ""));
    if (where.ok()) return std::move(where).value();
    connector.fail("where", fmt::format("where: {}", where.error().message));
    return {};
}

RetrySettings read_retry(Section& connector) {
    constexpr Section::Range<Section::Milliseconds> kDelays{Section::Milliseconds(1),
                                                            std::chrono::hours(1)};
    Section retry = connector.section("retry");
    RetrySettings out;
    out.min = retry.duration("min", kDelays, out.min);
    out.max = retry.duration("max", kDelays, std::max(out.min, out.max));
    if (out.min > out.max && retry.has("min")) retry.fail("max", "retry.max is below retry.min");
    out.min = std::min(out.min, out.max);
    return out;
}

Settings read_settings(Section& connector, const Element& element, const Kind& kind) {
    const Queues queues = kind.queues;
    const bool forwards =
        queues == Queues::Data || (queues == Queues::DataIfOut && has_key(element, "out"));
    Settings out;
    out.name = element.key;
    out.nodes = read_nodes(connector);
    out.partitions = static_cast<uint32_t>(connector.number("partitions", {1, kPartitionsMax}, 1));
    const bool logs = queues == Queues::Log;
    if (logs) {
        out.queue = read_log_limits(connector.section(kind.key));
    } else {
        read_queue(connector, forwards, out);
    }
    out.persist_qos0 = connector.choice("qos0", {"live", "persist"}, logs ? 1 : 0) == 1;
    if (!logs) out.dead_letter = read_dead_letter(connector, out.name);
    read_dead_letter_queue(connector, out);
    if (!logs) out.where = read_where(connector);
    out.retry = read_retry(connector);
    return out;
}

void check_subscriptions(Section& connector, const Element& element, const Definition& definition) {
    constexpr std::size_t kFilterShownBytesMax = 64;
    const std::string_view key = has_key(element, "out") ? "out" : "from";
    const SessionPlan plan = definition.driver->plan();
    if (plan.subscriptions.size() > kSubscriptionsMax) {
        connector.fail(key,
                       fmt::format("a connector has at most {} topic filters", kSubscriptionsMax));
    }
    for (const Subscription& each : plan.subscriptions) {
        const std::string filter = printable(each.filter, kFilterShownBytesMax);
        if (const mqtt::ForeignTopic* foreign = mqtt::find_foreign_topic(each.filter))
            connector.warn(key, fmt::format("\"{}\" is a topic of another broker; {}", filter,
                                            foreign->advice));
        if (!mqtt::valid_topic_filter(each.filter)) {
            connector.fail(key, fmt::format("\"{}\" is not a valid topic filter", filter));
        } else if (!mqtt::within_limits(each.filter, kDefaultTopicLimits)) {
            connector.fail(key, fmt::format("the topic filter \"{}\" has more than {} bytes or {} "
                                            "levels",
                                            filter, kDefaultTopicLimits.bytes_max,
                                            kDefaultTopicLimits.levels_max));
        } else if (!definition.is_history() &&
                   mqtt::filter_matches(each.filter, definition.settings.dead_letter)) {
            connector.fail(has_key(element, "dead_letter") ? "dead_letter" : key,
                           fmt::format("its own filter \"{}\" matches its dead-letter topic; set "
                                       "dead_letter to a topic that it does not subscribe to",
                                       filter));
        }
    }
}

Result<Definition> read_definition(const DefinitionSource& source, Element& element,
                                   std::span<const Kind> kinds) {
    Reading reading(source, element);
    Section connector = reading.root();
    Definition out;
    if (const Kind* kind = read_kind(connector, element, kinds)) {
        out.kind = kind->key;
        (void)connector.section(kind->key);  // a kind need not have keys of its own
        if (kind->queues != Queues::Data) {
            connector.refuse("sql",
                             fmt::format("sql is for rules and sinks, not for {}; put a rule "
                                         "(republish) before or behind this connector",
                                         kind->key));
        }
        out.settings = read_settings(connector, element, *kind);
        out.settings.needs_points = source.needs_points;
        // Only PostgreSQL reads a time without a zone as a local one.
        if (kind->key == "postgres" && has_key(element, "sql")) {
            if (const auto statement = SqlStatement::compile(connector.text("sql")); statement.ok())
                reading.note_utc(statement->utc_members());
        }
        out.driver = kind->read(connector, out.settings);
    }
    if (out.driver == nullptr) connector.fail("", "the definition is incomplete");
    if (const Status read = reading.finish(); !read.ok()) return read.error();
    check_subscriptions(connector, element, out);
    out.newest_key = newest_key(element, kNewerKeys);
    out.names_partitions = has_key(element, "partitions");
    if (out.is_bridge()) {
        const std::vector<Element>& keys = bridge_keys(element);
        const auto named = std::ranges::find(keys, "client_id", &Element::key);
        if (named != keys.end()) out.client_id = named->text;
    }
    out.text = canonical_text(element);
    if (out.text.size() > kDefinitionBytesMax) {
        connector.fail("", fmt::format("the definition is larger than the limit of {} KiB: as it "
                                       "is stored, with one key on each line, it has {} KiB",
                                       kDefinitionBytesMax >> 10U, out.text.size() >> 10U));
    }
    if (const Status checked = reading.finish(); !checked.ok()) return checked.error();
    const Redaction redacted = redact(element);
    for (const std::string& key : redacted.likely_keys)
        reading.warn(key +
                     ": this looks like a key, which backups and administrators can read; move it "
                     "into a file, with header_files or url_file");
    if (redacted.changed) out.redacted_text = canonical_text(element);
    out.warnings = reading.warnings();
    return out;
}

Status check_own_loops(const DefinitionSource& source, const std::vector<Element>& elements,
                       const std::vector<Definition>& definitions) {
    if (std::ranges::none_of(definitions, &Definition::is_rule)) return {};
    std::vector<Flow> flows;
    flows.reserve(definitions.size());
    for (const Definition& each : definitions)
        flows.push_back(each.flow());
    const std::optional<LoopGraph::Fault> fault = LoopGraph({}, std::move(flows)).fault();
    if (!fault) return {};
    const Element& element = elements[fault->changed];
    return definition_error(source, element.line, element.key, fault->cause);
}

}  // namespace

Flow Definition::flow() const {
    Flow out{settings.name, is_rule(), {}, driver->output_filters()};
    if (!settings.dead_letter.empty()) out.outputs.push_back(settings.dead_letter);
    // The broker publishes a Sparkplug birth once more, as its certificate.
    for (const std::string& output : std::vector(out.outputs)) {
        if (filters_overlap(output, "spBv1.0/+/NBIRTH/+") ||
            filters_overlap(output, "spBv1.0/+/DBIRTH/+/+"))
            out.outputs.push_back("$sparkplug/certificates/" + output);
    }
    for (Subscription& each : driver->plan().subscriptions)
        out.inputs.push_back(std::move(each.filter));
    return out;
}

Result<std::vector<Definition>> read_definitions(const DefinitionSource& source,
                                                 std::span<const Kind> kinds) {
    Result<std::vector<Element>> elements = read_elements(source);
    if (!elements.ok()) return elements.error();
    std::vector<Definition> out;
    for (Element& element : *elements) {
        Result<Definition> definition = read_definition(source, element, kinds);
        if (!definition.ok()) return definition.error();
        out.push_back(std::move(definition).value());
    }
    if (const Status free = check_own_loops(source, *elements, out); !free.ok())
        return free.error();
    return out;
}

Result<Definition> with_partitions(const Definition& definition, uint32_t partitions,
                                   std::span<const Kind> kinds) {
    // The canonical text ends among the keys of its only connector.
    const std::string text = fmt::format("{}    partitions: {}\n", definition.text, partitions);
    const std::array<std::string, 1> no_lines{};
    const std::string origin = fmt::format("with the stored `partitions: {}`", partitions);
    Result<std::vector<Definition>> read = read_definitions({text, origin, false, no_lines}, kinds);
    if (!read.ok()) return read.error();
    return std::move(read->front());
}

std::string default_client_id(std::string_view cluster, std::string_view connector) {
    return fmt::format("quorate-{}-{}", cluster, connector);
}

bool names_default_client_id(const Definition& bridge) {
    constexpr std::size_t kClusterDigits = 16;
    const std::string_view named = bridge.client_id;
    const std::string_view cluster = named.substr(named.find('-') + 1, kClusterDigits);
    return named == default_client_id(cluster, bridge.settings.name);
}

Result<Definition> with_client_id(const Definition& bridge, const std::string& client_id,
                                  std::span<const Kind> kinds) {
    const std::array<std::string, 1> no_lines{};
    const std::string origin = fmt::format("with the stored `client_id: {}`", client_id);
    const DefinitionSource source{bridge.text, origin, false, no_lines};
    Result<std::vector<Element>> elements = read_elements(source);
    if (!elements.ok()) return elements.error();
    std::vector<Element>& keys = bridge_keys(elements->front());
    std::erase_if(keys, [](const Element& each) { return each.key == "client_id"; });
    Element& named = keys.emplace_back();
    named.type = Element::Type::Scalar;
    named.key = "client_id";
    named.text = client_id;
    return read_definition(source, elements->front(), kinds);
}

TlsFiles read_tls_files(Section& tls) {
    TlsFiles out{tls.text("ca", ""), tls.text("cert", ""), tls.text("key", "")};
    for (const std::string_view key : {"ca", "cert", "key"}) {
        if (tls.text(key, "").find("-----BEGIN") != std::string::npos)
            tls.fail(key,
                     fmt::format("tls.{}: expected the name of a file, not its contents", key));
    }
    if (out.cert.empty() != out.key.empty())
        tls.fail(out.cert.empty() ? "cert" : "key", "tls.cert and tls.key must be set together");
    return out;
}

}  // namespace quorate::broker::connector
