#include "broker/security/line_tombstones.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "broker/security/user_room.h"

namespace quorate::broker {

void LineTombstones::follow(const std::shared_ptr<const AuthChain>& chain) {
    {
        const std::lock_guard lock(mutex_);
        chain_ = chain;
    }
    if (chain == nullptr || !chain->may_guard_lines() || stopped_ || busy_) return;
    if (written_.lock() == chain || Clock::now() < next_run_ ||
        !cluster_.has(cluster::Feature::ClosedRights))
        return;
    if (thread_ == nullptr) thread_ = std::make_unique<WorkPool>("tombstones", 1, 4);
    busy_ = true;
    const bool taken = thread_->submit([this, chain] {
        if (write(*chain)) {
            written_ = chain;
        } else {
            next_run_ = Clock::now() + std::chrono::seconds(1);
        }
        busy_ = false;
    });
    if (!taken) busy_ = false;
}

void LineTombstones::stop() {
    stopped_ = true;
    if (thread_ != nullptr) thread_->stop();
}

bool LineTombstones::in_password_file(std::string_view name) const {
    const std::lock_guard lock(mutex_);
    return chain_ != nullptr && chain_->in_password_file(name);
}

bool LineTombstones::write(const AuthChain& chain) {
    constexpr std::size_t kBatchBytes = 64U << 10U;
    const Clock::time_point began = Clock::now();
    const auto users = cluster_.users();
    std::vector<std::string> keys;
    for (const std::string_view name : chain.guarded_lines()) {
        if (name.size() > cluster::kMetaTextMax || users->contains(name)) continue;
        std::string key = cluster::removed_key(name);
        if (!users->contains(key)) keys.push_back(std::move(key));
    }
    // Reading a large file again after each change of the users takes a twentieth of a core.
    next_run_ = Clock::now() + 20 * (Clock::now() - began);
    const UserRoom room = user_room(cluster_, memory_limit_.load());
    const std::size_t fit = room.limit / 2 - std::min(room.held, room.limit / 2);
    const bool lacks_room = keys.size() > fit;
    if (!std::exchange(warned_, lacks_room) && lacks_room) {
        log_.warn({"password_lines_unguarded",
                   "half of the limit of users is taken, so these lines of password files would "
                   "leave no tombstone; ban a name when you remove its line"},
                  {{"lines", keys.size() - fit}, {"limit", room.limit}});
    }
    keys.resize(std::min(keys.size(), fit));
    for (auto next = keys.begin(); next != keys.end();) {
        if (stopped_) return false;
        std::vector<cluster::TextChange> changes;
        for (std::size_t bytes = 0; next != keys.end() && bytes < kBatchBytes; ++next) {
            changes.push_back({*next, cluster::kRemovedFromFile});
            bytes += next->size();
        }
        const Result<cluster::MetaCode> code = cluster_.change_users_briefly(std::move(changes));
        if (!code.ok() || *code != cluster::MetaCode::Applied) return false;
    }
    return true;
}

}  // namespace quorate::broker
