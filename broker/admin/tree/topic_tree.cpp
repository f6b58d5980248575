#include "broker/admin/tree/topic_tree.h"

#include <utility>

#include <quorate/v1/inspect.pb.h>

#include "broker/admin/tree/tree_query.h"

namespace quorate::broker {
namespace {

constexpr std::chrono::seconds kTreePatience{4};  // an election, with what follows
constexpr uint32_t kTreeEntriesDefault = 100;
constexpr std::size_t kTreeReadBytes = 16U << 20U;    // that workers read for one page
constexpr std::size_t kTreeDecodedBytes = 1U << 20U;  // of those, Sparkplug payloads
constexpr std::size_t kTreeReplyBytes = 1U << 20U;    // gRPC's clients take 4 MiB

// The retained messages of one page.
class PageValues {
  public:
    explicit PageValues(bool payloads) : payloads_(payloads) {}

    // False: the page takes no more.
    bool want(const std::string& topic, const LevelPage::Entry& entry) {
        if (entry.retained_bytes > 0) wanted_.insert(topic);
        if (entry.certificate_bytes > 0) wanted_.insert(certificate_topic(topic));
        const std::size_t bytes = std::size_t{entry.retained_bytes} + entry.certificate_bytes;
        read_bytes_ += bytes;
        if (payloads_ && sparkplug_topic(topic)) decoded_bytes_ += bytes;
        name_bytes_ += topic.size();
        return read_bytes_ < kTreeReadBytes && decoded_bytes_ < kTreeDecodedBytes &&
               name_bytes_ < kTreeReplyBytes;
    }

    void read(TreeQuery& query) {
        std::set<std::string> births;
        query.read(std::move(wanted_), payloads_, [&](v1::TopicMessage& message) {
            if (std::string birth = birth_topic_for(message.topic()); !birth.empty())
                births.insert(std::move(birth));
            v1::TopicMessage& kept = messages_[message.topic()];
            kept = std::move(message);
        });
        if (payloads_) query.load_births(births, births_);
    }

    // Requires: `entry` has its topic.
    void fill(v1::TopicEntry& entry) const {
        const Births* births = payloads_ ? &births_ : nullptr;
        if (const auto found = messages_.find(entry.topic()); found != messages_.end())
            fill_value(found->second, births, *entry.mutable_retained());
        if (const auto found = messages_.find(certificate_topic(entry.topic()));
            found != messages_.end())
            fill_value(found->second, births, *entry.mutable_certificate());
    }

  private:
    const bool payloads_;
    std::set<std::string> wanted_;
    std::map<std::string, v1::TopicMessage> messages_;
    Births births_;
    std::size_t read_bytes_ = 0;
    std::size_t decoded_bytes_ = 0;
    std::size_t name_bytes_ = 0;
};

void fill_parent(const std::string& topic, const PageValues& values, v1::TopicTreeReply& reply) {
    v1::TopicEntry parent;
    parent.set_name(topic.substr(topic.rfind('/') + 1));
    parent.set_topic(topic);
    parent.set_has_children(!reply.entries().empty());
    values.fill(parent);
    if (parent.has_retained() || parent.has_certificate())
        *reply.mutable_parent() = std::move(parent);
}

}  // namespace

std::optional<std::string> list_topic_level(const AdminTarget& target,
                                            const v1::TopicTreeRequest& request,
                                            const std::optional<std::string>& after,
                                            v1::TopicTreeReply& reply) {
    const std::string& given = request.prefix();
    const bool names_topic = !given.empty() && !given.ends_with('/');
    const std::string prefix = names_topic ? given + '/' : given;
    TreeQuery query(target, kTreePatience);
    const LevelPage page =
        query.level(prefix, after, request.limit() == 0 ? kTreeEntriesDefault : request.limit());
    PageValues values(request.payloads());
    if (names_topic && !after)
        values.want(given, {false, 1, given.starts_with(sparkplug::kNamespace) ? 1U : 0U});
    for (const auto& [name, entry] : page.entries()) {
        v1::TopicEntry& added = *reply.add_entries();
        added.set_name(name);
        added.set_topic(prefix + name);
        added.set_has_children(entry.has_children);
        if (!values.want(added.topic(), entry)) break;
    }
    values.read(query);
    if (names_topic && !after) fill_parent(given, values, reply);
    int filled = 0;
    for (std::size_t bytes = reply.parent().ByteSizeLong(); filled < reply.entries_size();) {
        v1::TopicEntry& entry = *reply.mutable_entries(filled++);
        values.fill(entry);
        bytes += entry.ByteSizeLong();
        if (bytes >= kTreeReplyBytes) break;
    }
    reply.mutable_entries()->DeleteSubrange(filled, reply.entries_size() - filled);
    query.add_missing(*reply.mutable_missing());
    if (!page.more() && static_cast<std::size_t>(filled) == page.entries().size())
        return std::nullopt;
    return reply.entries().rbegin()->name();
}

}  // namespace quorate::broker
