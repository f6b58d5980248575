#include "tests/sim/sinks/world.h"

#include <algorithm>
#include <vector>

namespace quorate::sim::sinks {

World::World(const Setup& setup)
    : setup_(setup),
      checker_(setup.has_cursor),
      shard_(setup.queue, setup.window),
      far_side_(checker_, setup.may_terminate) {}

Holder& World::attach() {
    return holders_.emplace_back(
        Holder::Surroundings{shard_, far_side_, checker_, setup_.has_cursor},
        connector::SinkPump::Options{
            connector::Condition::parse("${topic[2]} != \"filtered\"").value(),
            "dead",
            {Time(100), Time(2000)},
            setup_.batch,
            holders_.size(),
            connector::Decode::None,
            !setup_.has_cursor});
}

void World::publish(std::string_view topic, std::size_t count) {
    for (std::size_t i = 0; i < count; ++i) {
        if (!shard_.enqueue(topic, ++serial_)) continue;
        ++overflows_;
        checker_.on_dropped();
    }
    if (shard_.queued() > setup_.queue.messages_max) checker_.fail("the queue exceeds its limit");
}

void World::publish_qos0(Holder& holder, std::string_view topic) {
    holder.deliver_qos0(topic, ++serial_);
}

void World::skip_if_no_witness() {
    Holder& holder = holders_.back();
    const std::vector<connector::Message> window = shard_.pull(holder.attachment(), 0);
    const auto good = [](const connector::Message& each) { return each.content.topic == kGood; };
    if (window.empty() || !holder.is_retrying() || std::ranges::any_of(window, good)) return;
    const MessageNumber head(window.front().number);
    if (shard_.acknowledge(shard_.attach(), {{head, cluster::AckKind::PubrecError}})) attach();
}

void World::tick(Random* random) {
    const auto acts = [random] { return random == nullptr || random->chance(2, 3); };
    now_ += Time(10);
    for (Link* link : far_side_.live_links()) {
        if (acts()) far_side_.serve(*link, now_);
    }
    far_side_.forget_broken_links();
    for (Holder& holder : holders_) {
        if (holder.paused || holder.phase() == Holder::Phase::Ended) continue;
        if (!holder.cut_off) {
            if (acts()) holder.commit_acks();
            if (!holder.dead_letters_delayed && acts())
                holder.commit_dead_letter(random == nullptr || random->chance(9, 10));
            if (acts()) holder.pull();
        }
        if (acts()) holder.step(now_);
    }
}

void World::run_for(Time time) {
    for (const Time end = now_ + time; now_ < end;)
        tick();
}

void World::await(const std::function<bool()>& condition, const std::string& what, Time limit) {
    for (const Time end = now_ + limit; !condition(); tick()) {
        if (now_ >= end) return checker_.fail("not in time: " + what);
    }
}

void World::await_phase(const Holder& holder, Holder::Phase phase) {
    await([&] { return holder.phase() == phase; }, "the holder reaches its phase");
}

void World::await_drained(Time limit) {
    await([this] { return shard_.queued() == 0; }, "the queue drains", limit);
}

}  // namespace quorate::sim::sinks
