// `topic tree`: the topic space level by level, with retained values and those of a watch.
#include <algorithm>
#include <map>
#include <utility>

#include <quorate/v1/shards.pb.h>

#include <fmt/format.h>

#include "broker/ctl/commands/commands.h"
#include "broker/ctl/durations.h"

namespace quorate::ctl {
namespace {

constexpr uint32_t kTreePageEntries = 500;
constexpr int kTreeEntriesMax = 1'000'000;
constexpr std::size_t kTreeCellBytes = 60;

using TreeLevel = std::map<std::string, v1::TopicEntry>;  // by name

// Collects the entries depth first, each before those below it.
class TreeListing {
  public:
    TreeListing(AdminClient& client, const Request& request) : client_(client), request_(request) {}

    std::optional<Refusal> watch() {
        v1::TopicWatchRequest asked;
        asked.set_prefix(request_.name);
        asked.set_seconds(request_.seconds);
        v1::TopicWatchReply reply;
        bool begun = false;
        const auto take = [&] {
            if (!std::exchange(begun, true))
                remark("watching for " + rounded_duration(request_.seconds));
            for (v1::TopicEntry& entry : *reply.mutable_entries())
                live_[entry.topic()] = std::move(*entry.mutable_live());
            dropped_ += reply.dropped();
            add_missing(reply);
            return true;
        };
        const auto limit = request_.timeout + std::chrono::seconds(request_.seconds);
        return client_.call({"Shards.TopicWatch", limit, take}, asked, reply);
    }

    std::optional<Refusal> list() {
        std::vector<std::pair<TreeLevel, uint32_t>> path(1);  // with its depth
        const std::string& given = request_.name;
        path.back().second = 1;
        if (auto refusal = fetch(given, true, path.back().first)) return refusal;
        if (const auto found = live_.find(given); found != live_.end() && !given.ends_with('/')) {
            v1::TopicEntry& parent = *all_.mutable_parent();
            parent.set_name(given.substr(given.rfind('/') + 1));
            parent.set_topic(given);
            parent.set_has_children(!path.back().first.empty());
            *parent.mutable_live() = found->second;
        }
        while (!path.empty()) {
            auto& [level, depth] = path.back();
            if (level.empty()) {
                path.pop_back();
                continue;
            }
            v1::TopicEntry& entry = *all_.add_entries();
            entry = std::move(level.extract(level.begin()).mapped());
            if (!entry.has_children() || depth == request_.depth) continue;
            path.emplace_back(TreeLevel(), depth + 1);
            if (auto refusal = fetch(entry.topic() + "/", false, path.back().first)) return refusal;
        }
        return std::nullopt;
    }

    [[nodiscard]] const v1::TopicTreeReply& reply() const { return all_; }
    [[nodiscard]] uint64_t dropped() const { return dropped_; }
    [[nodiscard]] uint64_t levels_cut() const { return levels_cut_; }

  private:
    template <typename Reply>
    void add_missing(const Reply& reply) {
        for (const v1::MissingPart& part : reply.missing()) {
            const auto same = [&part](const auto& each) { return each.part() == part.part(); };
            if (std::none_of(all_.missing().begin(), all_.missing().end(), same))
                *all_.add_missing() = part;
        }
    }

    std::optional<Refusal> fetch(const std::string& prefix, bool top, TreeLevel& out) {
        const uint32_t limit = request_.clients.limit;
        v1::TopicTreeRequest asked;
        asked.set_prefix(prefix);
        asked.set_payloads(!request_.no_payloads);
        if (top) asked.set_after(request_.clients.after);
        do {
            asked.set_limit(limit == 0 ? kTreePageEntries
                                       : limit - static_cast<uint32_t>(out.size()));
            v1::TopicTreeReply page;
            if (auto refusal = client_.call({"Shards.TopicTree"}, asked, page)) return refusal;
            fetched_ += page.entries_size();
            if (fetched_ > kTreeEntriesMax)
                return Refusal{ExitCode::Failure,
                               "there are more than a million topics; narrow the "
                               "tree with a prefix, --depth or --limit"};
            for (v1::TopicEntry& entry : *page.mutable_entries()) {
                v1::TopicEntry& kept = out[entry.name()];
                kept = std::move(entry);
            }
            if (page.has_parent()) *all_.mutable_parent() = page.parent();
            add_missing(page);
            asked.set_after(page.next());
        } while (!asked.after().empty() && (limit == 0 || out.size() < limit));
        if (top) all_.set_next(asked.after());
        if (!top && !asked.after().empty()) ++levels_cut_;
        add_live(prefix.empty() || prefix.ends_with('/') ? prefix : prefix + "/", out);
        return std::nullopt;
    }

    void add_live(const std::string& prefix, TreeLevel& out) const {
        for (auto at = live_.lower_bound(prefix);
             at != live_.end() && at->first.starts_with(prefix); ++at) {
            const std::string topic = at->first.substr(0, at->first.find('/', prefix.size()));
            v1::TopicEntry& entry = out[topic.substr(prefix.size())];
            entry.set_name(topic.substr(prefix.size()));
            entry.set_topic(topic);
            if (topic == at->first) {
                *entry.mutable_live() = at->second;
            } else {
                entry.set_has_children(true);
            }
        }
    }

    AdminClient& client_;
    const Request& request_;
    std::map<std::string, v1::TopicValue> live_;
    v1::TopicTreeReply all_;
    int fetched_ = 0;
    uint64_t dropped_ = 0;
    uint64_t levels_cut_ = 0;
};

// A table has the start of a long value, cut between two characters.
std::string tree_cell(const std::string& text, bool partial, const Output& form) {
    std::size_t size = text.size();
    if (form == OutputForm::Table && size > kTreeCellBytes) {
        size = kTreeCellBytes;
        while (size > 0 && (static_cast<unsigned char>(text[size]) & 0xC0U) == 0x80U)
            --size;
    }
    return text.substr(0, size) + (partial || size < text.size() ? "..." : "");
}

// A row for each metric, or one for the whole value. `head` has the topic and its children.
void add_value_rows(std::vector<std::string> head, const char* source, const v1::TopicValue& value,
                    const Output& form, Rows& out) {
    head.insert(head.end(),
                {value.at_birth() ? "at birth" : source, std::to_string(value.qos()),
                 form.for_people() ? human_bytes(value.bytes()) : std::to_string(value.bytes())});
    const auto add = [&](const std::string& metric, const std::string& type,
                         const std::string& text) {
        std::vector<std::string>& row = out.rows.emplace_back(head);
        for (const std::string& cell : {metric, type, text})
            row.push_back(cell.empty() ? "-" : cell);
    };
    for (const v1::SparkplugMetric& each : value.metrics()) {
        const bool unnamed = each.name().empty() && each.aliased();
        add(unnamed ? fmt::format("(alias {})", each.alias()) : each.name(), each.datatype(),
            each.value().empty() && each.too_large()
                ? "(too large)"
                : tree_cell(each.value(), false, form) +
                      (each.historical() ? " (historical)" : ""));
    }
    if (value.metrics_omitted() > 0) add(fmt::format("({} more)", value.metrics_omitted()), "", "");
    if (!value.problem().empty()) {
        add("", "", fmt::format("({})", value.problem()));
    } else if (value.metrics().empty() && value.metrics_omitted() == 0) {
        const bool binary = value.text().empty() && !value.preview().empty() && !value.sparkplug();
        const bool partial = !value.text().empty() && value.text().size() < value.bytes();
        add("", "", binary ? "(binary)" : tree_cell(value.text(), partial, form));
    }
}

void add_entry_rows(const v1::TopicEntry& entry, const Output& form, Rows& out) {
    const std::vector<std::string> head{
        entry.topic().empty() && form.for_people() ? "(empty)" : entry.topic(),
        entry.has_children() ? "yes" : "no"};
    const std::size_t before = out.rows.size();
    if (entry.has_retained()) add_value_rows(head, "retained", entry.retained(), form, out);
    // A birth that the watch has seen is no older than its certificate.
    if (entry.has_certificate() && !entry.has_live())
        add_value_rows(head, "certificate", entry.certificate(), form, out);
    if (entry.has_live()) add_value_rows(head, "live", entry.live(), form, out);
    if (out.rows.size() == before) out.rows.emplace_back(head).resize(out.titles.size(), "-");
    out.names.push_back(entry.topic());
}

Answer<ExitCode> show_topic_tree(AdminClient& client, const Request& request) {
    const bool watches = request.seconds != 0;
    if (watches &&
        (request.clients.limit != 0 || !request.clients.after.empty() || request.no_payloads))
        return Refusal{ExitCode::Usage,
                       "--watch cannot be used with --limit, --after or --no-payloads"};
    TreeListing listing(client, request);
    auto refusal = watches ? listing.watch() : std::nullopt;
    if (!refusal) refusal = listing.list();
    if (refusal) {
        if (refusal->code == ExitCode::Denied && !watches && !request.no_payloads)
            refusal->text += "; with --no-payloads, the role read is enough";
        return *refusal;
    }
    const v1::TopicTreeReply& reply = listing.reply();
    Rows rows;
    rows.titles = {
        "TOPIC",  "CHILDREN", "SOURCE", "QOS", request.output.for_people() ? "SIZE" : "BYTES",
        "METRIC", "TYPE",     "VALUE"};
    if (reply.has_parent()) add_entry_rows(reply.parent(), request.output, rows);
    for (const v1::TopicEntry& entry : reply.entries())
        add_entry_rows(entry, request.output, rows);
    // Wide output has whole values here, not a column for each field.
    Request told = request;
    if (told.output == OutputForm::Wide) told.output.form = OutputForm::Table;
    const ExitCode code = tell(told, reply, std::move(rows));
    if (!request.output.whole() && !reply.next().empty())
        remark("there may be more entries; continue with --after " + reply.next());
    if (listing.levels_cut() > 0)
        remark("--limit has cut " + counted(listing.levels_cut(), "deeper level") + " short");
    if (listing.dropped() == 0) return code;
    remark(counted(listing.dropped(), "message") +
           " dropped: the watch had no room; use a longer prefix");
    return code == ExitCode::Ok ? ExitCode::Partial : code;
}

const char* check_tree_prefix(const std::string& text) {
    return text.empty() ? nullptr : check_topic_name(text);
}

}  // namespace

void add_topic_tree_command(CommandTable& table) {
    Request& to = table.to;
    table.add(
        "topic tree", show_topic_tree,
        "List topics level by level, with their values. Sparkplug payloads are decoded.",
        "plant --depth 2\nspBv1.0/plant --depth 0 --watch 10s",
        Flag{"[PREFIX]", &to.name, "",
             "List the levels below this topic (default: the first level)", check_tree_prefix},
        Flag{"--depth", &to.depth, "NUMBER", "Number of levels; 0 lists all (default: 1)"},
        Flag{"--watch", &to.seconds, "DURATION",
             "First collect the messages that clients publish for this long, and list those too"},
        Flag{"--no-payloads", &to.no_payloads, "",
             "Leave out previews and metrics, which need the role admin or inspect"},
        Flag{"--limit", &to.clients.limit, "NUMBER",
             "Maximum number of entries of each level (default: all)"},
        table.after);
}

}  // namespace quorate::ctl
