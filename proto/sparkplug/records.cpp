#include "proto/sparkplug/records.h"

#include <set>
#include <utility>
#include <vector>

#include <sparkplug_b.pb.h>

#include <fmt/format.h>

#include "proto/sparkplug/decoding.h"

namespace quorate::sparkplug {
namespace {

// Writes into a payload what its birth says. The parser's depth limit bounds the recursion.
class PayloadCompleter {
  public:
    explicit PayloadCompleter(const BirthMetrics* birth) : birth_(birth) {}

    [[nodiscard]] Status read(std::string_view bytes, Members members, Payload& out) {
        if (Status parsed = parse_payload(bytes, out); !parsed.ok()) return parsed;
        google::protobuf::RepeatedPtrField<Metric> metrics;
        metrics.Swap(out.mutable_metrics());
        for (Metric& metric : metrics) {
            complete(metric, nullptr);
            const std::size_t place = owners_.size();
            Metric& added = *out.add_metrics();
            added.Swap(&metric);
            if (members == Members::Listed) list_members(added, out);
            owners_.resize(static_cast<std::size_t>(out.metrics_size()), place);
        }
        if (!full()) return {};
        return Error{ErrorCode::InvalidArgument,
                     fmt::format("the decoded Sparkplug payload exceeds the limit of {} MiB",
                                 kDecodedBytesMax >> 20U)};
    }
    [[nodiscard]] std::size_t untyped() const { return untyped_; }
    // The place of the instance that a listed member is from. Any other metric has its own.
    [[nodiscard]] std::size_t owner(std::size_t place) const { return owners_[place]; }

  private:
    [[nodiscard]] bool full() const { return added_bytes_ > kDecodedBytesMax; }

    void complete(Metric& metric, const ResolvedMetric* parent) {
        if (full()) return;
        const ResolvedMetric resolved = resolve(metric, parent, birth_);
        if (resolved.by_alias) {
            metric.set_name(std::string(resolved.name));
            added_bytes_ += resolved.name.size();
        }
        if (resolved.datatype != 0) metric.set_datatype(resolved.datatype);
        if (!metric.is_null() && sign_in_doubt(metric, resolved.datatype)) ++untyped_;
        if (!metric.has_template_value()) return;
        for (Metric& member : *metric.mutable_template_value()->mutable_metrics())
            complete(member, &resolved);
    }

    // The members of a definition are no readings.
    void list_members(const Metric& parent, Payload& out) {
        if (parent.name().empty() || parent.is_null() || parent.template_value().is_definition())
            return;
        for (const Metric& member : parent.template_value().metrics()) {
            if (full()) return;
            Metric listed = member;
            if (!member.name().empty()) listed.set_name(parent.name() + '/' + member.name());
            if (!member.has_timestamp() && parent.has_timestamp())
                listed.set_timestamp(parent.timestamp());
            if (parent.is_historical()) listed.set_is_historical(true);
            if (parent.is_transient()) listed.set_is_transient(true);
            added_bytes_ += listed.ByteSizeLong();
            if (member.has_template_value()) {
                list_members(listed, out);
            } else {
                out.add_metrics()->Swap(&listed);
            }
        }
    }

    const BirthMetrics* birth_;
    std::size_t added_bytes_ = 0;
    std::size_t untyped_ = 0;
    std::vector<std::size_t> owners_;
};

}  // namespace

Result<Record> to_record(std::string_view payload, const BirthMetrics* birth, Members members) {
    Payload message;
    PayloadCompleter completer(birth);
    if (Status read = completer.read(payload, members, message); !read.ok()) return read.error();
    Result<std::string> json = json_of(message, nullptr);
    if (!json.ok()) return json.error();
    return Record{std::move(json).value(), completer.untyped()};
}

Result<std::string> with_only_metrics(std::string_view payload, const BirthMetrics* birth,
                                      std::span<const std::size_t> places) {
    Payload message;
    PayloadCompleter completer(birth);
    if (Status read = completer.read(payload, Members::Listed, message); !read.ok())
        return read.error();
    google::protobuf::RepeatedPtrField<Metric> all;
    all.Swap(message.mutable_metrics());
    const std::set<std::size_t> chosen(places.begin(), places.end());
    for (const std::size_t place : places) {
        if (!std::cmp_less(place, all.size())) continue;
        const std::size_t owner = completer.owner(place);
        // An instance brings its members along.
        if (owner == place || !chosen.contains(owner))
            *message.add_metrics() = all[static_cast<int>(place)];
    }
    return message.SerializeAsString();
}

}  // namespace quorate::sparkplug
