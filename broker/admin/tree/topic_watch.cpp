#include "broker/admin/tree/topic_watch.h"

#include <algorithm>
#include <random>
#include <thread>
#include <utility>
#include <vector>

#include "broker/admin/tree/live_topics.h"
#include "broker/admin/tree/tree_query.h"
#include "broker/inspect/requests.h"

namespace quorate::broker {
namespace {

constexpr std::chrono::milliseconds kWatchEvery{200};
// A loop that sleeps takes notice of a tail with its next tick.
constexpr std::chrono::milliseconds kWatchBegins{250};
constexpr std::chrono::milliseconds kCertificatePatience{1000};

// Ends the tails everywhere, however its reader ends.
class TopicWatch {
  public:
    TopicWatch(const AdminTarget& target, const v1::TopicWatchRequest& request)
        : target_(target), nodes_(target.nodes) {
        std::random_device random;
        question_.set_id(uint64_t{random()} << 32U | random());
        question_.set_prefix(request.prefix());
        question_.set_exact(request.exact());
        question_.set_may_sample(request.may_sample());
    }
    ~TopicWatch() {
        question_.set_end(true);
        (void)nodes_.ask_all<requests::TailTopics>(question_);
    }
    TopicWatch(const TopicWatch&) = delete;
    TopicWatch& operator=(const TopicWatch&) = delete;

    // Fetches what has come. LimitExceeded: a node has no room for the tail.
    Status poll(v1::TopicWatchReply& reply) {
        Status status;
        const auto before = std::ssize(waiting_);
        auto answers = nodes_.ask_all<requests::TailTopics>(question_);
        answers.name_missing(*reply.mutable_missing());
        for (const auto& [node, why] : answers.missing) {
            if (why.code == ErrorCode::LimitExceeded) status = why;
            silent_.insert(node);
        }
        for (auto& [node, part] : answers.parts) {
            // An answer that got lost may have had a birth.
            if (silent_.erase(node) > 0) waiting_.emplace_back().set_gap(true);
            for (v1::TopicMessage& message : *part.mutable_messages())
                waiting_.push_back(std::move(message));
            reply.set_dropped(reply.dropped() + part.dropped());
            if (part.sampled()) reply.set_sampled(true);
        }
        std::stable_sort(waiting_.begin() + before, waiting_.end(),
                         [](const auto& a, const auto& b) { return a.at_us() < b.at_us(); });
        return status;
    }

    // Decodes what was fetched, from gap to gap: births are looked up again behind each.
    void decode(v1::TopicWatchReply& reply) {
        may_poll_again_ = true;
        while (!waiting_.empty()) {
            const auto gap =
                std::ranges::find_if(waiting_, [](const auto& each) { return each.gap(); });
            const auto count = gap - waiting_.begin() + (gap != waiting_.end() ? 1 : 0);
            load_births(static_cast<std::size_t>(count), reply);
            for (auto at = waiting_.begin(); at != waiting_.begin() + count; ++at)
                live_.add(*at);
            waiting_.erase(waiting_.begin(), waiting_.begin() + count);
        }
    }

    [[nodiscard]] LiveTopics& live() { return live_; }

  private:
    // For the first `count` messages.
    void load_births(std::size_t count, v1::TopicWatchReply& reply) {
        std::set<std::string> seen;
        std::set<std::string> wanted;
        for (std::size_t at = 0; at < count; ++at) {
            seen.insert(waiting_[at].topic());
            std::string birth = birth_topic_for(waiting_[at].topic());
            if (!birth.empty() && !seen.contains(birth) && !live_.births().contains(birth))
                wanted.insert(std::move(birth));
        }
        if (wanted.empty()) return;
        TreeQuery query(target_, kCertificatePatience);
        query.load_births(wanted, live_.births());
        query.add_missing(*reply.mutable_missing());
        // A certificate may be of a later birth than these messages. Then a tail has that birth.
        if (std::exchange(may_poll_again_, false))
            poll(reply).ignore_because("the next poll reports it");
        for (const v1::TopicMessage& message : waiting_) {
            if (wanted.contains(message.topic())) live_.births().put(message.topic(), nullptr);
        }
    }

    const AdminTarget& target_;
    const NodeAsker nodes_;
    v1::TopicTailQuestion question_;
    std::vector<v1::TopicMessage> waiting_;
    std::set<NodeId> silent_;
    bool may_poll_again_ = false;  // once for each decode(), so that it ends
    LiveTopics live_;
};

}  // namespace

Status watch_topics(const AdminTarget& target, const v1::TopicWatchRequest& request,
                    const std::function<bool(const v1::TopicWatchReply&)>& sink) {
    TopicWatch watch(target, request);
    v1::TopicWatchReply reply;
    if (Status begun = watch.poll(reply); !begun.ok()) return begun;
    std::this_thread::sleep_for(kWatchBegins);
    if (!sink(reply)) return {};
    const auto until = request.seconds() == 0 ? std::chrono::steady_clock::time_point::max()
                                              : std::chrono::steady_clock::now() +
                                                    std::chrono::seconds(request.seconds());
    for (bool last = false; !last;) {
        std::this_thread::sleep_for(kWatchEvery);
        last = std::chrono::steady_clock::now() >= until;
        reply.Clear();
        if (Status polled = watch.poll(reply); !polled.ok()) return polled;
        watch.decode(reply);
        for (bool more = true; more; reply.Clear()) {
            more = watch.live().take_changes(reply);
            if (!sink(reply)) return {};
        }
    }
    return {};
}

}  // namespace quorate::broker
