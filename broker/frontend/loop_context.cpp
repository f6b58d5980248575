#include "broker/frontend/loop_context.h"

#include "broker/frontend/front_end.h"
#include "proto/mqtt/foreign_topics.h"

namespace quorate::broker {
namespace {

// Limits the tasks that wait for this loop. The broker's thread has only a handful at any time.
constexpr std::size_t kTasksMax = 1024;

}  // namespace

LoopContext::LoopContext(FrontEnd& front_end, ClientTable& table, EventLoop& loop, NodeStatus& node,
                         MetricsShard& shard, const Log& sink)
    : clients(table),
      now(std::chrono::duration_cast<LoopTime>(loop.now())),
      status(node),
      metrics(shard),
      log(sink),
      tasks(kTasksMax, [&loop] { loop.wakeup(); }),
      front_end_(front_end),
      loop_(loop) {}

void LoopContext::after_event(Client& client) {
    front_end_.after_event(client);
}

OutcomeTracer& LoopContext::outcomes() const {
    return front_end_.outcomes();
}

ConnectionLog& LoopContext::connection_log() const {
    return front_end_.connection_log();
}

void LoopContext::look_at_time() {
    constexpr std::chrono::milliseconds kReadingMax{20};
    channels.enough = channels.enough || loop_.turn_took() > kReadingMax;
}

bool LoopContext::has_time_for_mail() {
    constexpr std::chrono::milliseconds kMailMax{20};
    const std::chrono::nanoseconds took = loop_.turn_took();
    if (!mail_since_) mail_since_ = took;
    return took - *mail_since_ <= kMailMax;
}

void LoopContext::note_foreign(const Client& client, std::string_view topic) {
    const mqtt::ForeignTopic* const found = mqtt::find_foreign_topic(topic);
    if (found == nullptr) return;
    const uint32_t bit = 1U << static_cast<unsigned>(found - mqtt::kForeignTopics.data());
    if ((status.foreign_topics_seen.fetch_or(bit) & bit) != 0) return;
    log.warn({"foreign_topic", "a client uses a special topic of another broker"},
             {{"client", client.client_id()}, {"topic", topic}, {"advice", found->advice}});
}

}  // namespace quorate::broker
