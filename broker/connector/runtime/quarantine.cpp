#include "broker/connector/runtime/quarantine.h"

#include <algorithm>

#include "broker/connector/api/crash_scope.h"
#include "proto/base/environment.h"

namespace quorate::broker::connector {
namespace {

uint64_t crash_clock_ms() {
    return static_cast<uint64_t>(SystemClock().wall().count());
}

bool awaits_report(const Crash& crash) {
    return !crash.reported && !crash.connector.empty();
}

}  // namespace

Quarantine::Quarantine(const std::string& data_dir, const StoredConnectors& all)
    : journal_(data_dir),
      crashes_(journal_.read(crash_clock_ms())),
      started_at_(std::chrono::steady_clock::now()) {
    if (std::ranges::count(crashes_, std::string(), &Crash::connector) < 2) return;
    for (const auto& [name, stored] : all) {
        if (stored.record.state == Record::State::Active && stored.definition &&
            !stored.definition->is_history())
            suspects_.push_back(name);
    }
}

std::vector<Quarantine::Report> Quarantine::tick(
    bool memory_short, const std::function<bool(const std::string&)>& is_placed_here) {
    using namespace std::chrono_literals;
    const uint64_t now_ms = crash_clock_ms();
    const auto now = std::chrono::steady_clock::now();
    // Longer with each further death, since a connector may take its time to cause one.
    const auto deaths = std::clamp<int64_t>(std::ssize(crashes_) - 1, 1, 4);
    const auto turn =
        deaths * deaths * std::clamp(120'000ms / (std::ssize(suspects_) + 1), 1'000ms, 5'000ms);
    if (started_ <= suspects_.size() && now - started_at_ >= turn) {
        started_at_ = now;
        while (started_ < suspects_.size() && !is_placed_here(suspects_[started_]))
            ++started_;
        CrashJournal::suspect(started_ < suspects_.size() ? &suspects_[started_] : nullptr);
        ++started_;
        note_memory(false, now_ms);
    }
    if (CrashJournal::dying() || std::ranges::any_of(crashes_, awaits_report)) {
        note_memory(false, now_ms);
        crashes_ = journal_.read(now_ms);
    } else {
        note_memory(memory_short && CrashScope::any(), now_ms);
    }
    std::vector<Report> reports;
    for (const Crash& crash : crashes_) {
        if (!awaits_report(crash) || crash.at_ms <= handed_over_ms_) continue;
        handed_over_ms_ = crash.at_ms;
        reports.push_back(
            {crash, std::ranges::count(crashes_, crash.connector, &Crash::connector) > 1});
    }
    return reports;
}

void Quarantine::note_memory(bool is_short, uint64_t now_ms) {
    if (out_of_memory_ &&
        (!is_short || now_ms - out_of_memory_->at_ms > CrashJournal::kKeptMs / 10)) {
        journal_.remove(*out_of_memory_);
        out_of_memory_.reset();
    }
    if (!is_short || out_of_memory_) return;
    const bool on_trial = started_ > 0 && started_ <= suspects_.size();
    journal_.add(out_of_memory_.emplace(Crash{now_ms, on_trial ? suspects_[started_ - 1] : ""}));
}

std::string Quarantine::hold(const std::string& name) const {
    for (const Crash& crash : crashes_) {
        if (crash.connector == name && (!crash.reported || CrashJournal::dying()))
            return "it has crashed this node, and waits until the cluster has recorded that";
    }
    const auto suspect = std::ranges::find(suspects_, name);
    if (suspect != suspects_.end() &&
        static_cast<std::size_t>(suspect - suspects_.begin()) >= started_)
        return "this node has died twice while connectors ran, so it starts them one at a time";
    return {};
}

}  // namespace quorate::broker::connector
