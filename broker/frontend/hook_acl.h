// The ACL answers of the auth hook on one loop, by user, client ID, action and topic, and the
// clients that wait for one.
//
//   ask() ──► cached ──► Allowed, Denied
//        └──► Unknown ──► in line ──► under way ──► answer: cached, its clients are resumed
//                            ▲            └───────► none: again after kRetryAfter
//
// An answer counts for auth.hook.acl_remember and never longer. One that is in use is asked for
// again before that, so a busy client does not pause. A client that has waited for
// mqtt.publish_timeout, without progress, is disconnected: nothing is allowed or denied for want of
// an answer.
//
// Thread: the loop's; the hook posts its answers to it. Owner: AccessDesk. Errors: counted, and
// logged by the hook. Bounded: answers by auth.hook.acl_cache_bytes, the least recently used go;
// kUnderWayMax checks without a waiting client; the others by the number of waiting packets.
// Spec: G9.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <list>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "broker/frontend/loop_context.h"
#include "broker/hook/hook_question.h"

namespace quorate::broker {

class HookAcl {
  public:
    static constexpr std::size_t kUnderWayMax = 32;
    static constexpr LoopTime kRetryAfter{1'000};

    // What follows if there is no answer in the cache.
    enum class Need : uint8_t {
        None,
        Soon,  // the hook is asked if it has room
        Now,   // it is asked, and the client is resumed
    };

    HookAcl(LoopContext& loop, std::function<void(Client&)> resume)
        : loop_(loop), resume_(std::move(resume)) {}

    // Requires: FrontEndOptions::hook. `kind`: of a PUBLISH or a subscription.
    [[nodiscard]] Clearance ask(const Client& client, HookAct act, std::string_view topic,
                                Need need, AccessKinds kind = 0);
    // The endpoint is asked about subscriptions, and not about their messages, as by EMQX.
    [[nodiscard]] bool judges_filters() const;
    // Whether the check of a delivery has failed so often that its topic is to be parked.
    [[nodiscard]] bool fails(const Client& client, std::string_view topic);
    // Ten times a second.
    void tick();

  private:
    struct Answer {
        std::string key;
        LoopTime at{0};
        uint64_t generation = 0;  // see AuthHook::generation()
        bool allowed = false;
    };
    struct Waiter {
        ClientKey client;
        LoopTime since{0};
    };
    struct Open {
        HookAclQuestion question;
        std::vector<Waiter> waiters;
        uint32_t failures = 0;
        bool parked = false;
    };

    [[nodiscard]] bool may_be_asked_about(const Client& client);
    void set_key(const Client& client, HookAct act, std::string_view topic, AccessKinds kind);
    void on_failure(const std::string& key);
    // Of key_.
    Open& open(const Client& client, HookAct act, std::string_view topic, AccessKinds kind);
    void close(const std::string& key);
    void send_next();
    void on_answer(const std::string& key, uint64_t generation, HookAclAnswer answer);
    void keep(const std::string& key, uint64_t generation, bool allowed);
    void forget(std::list<Answer>::iterator answer);
    void end_late();

    LoopContext& loop_;
    const std::function<void(Client&)> resume_;
    std::string key_;      // of the question at hand
    std::string awaited_;  // of the last one that a client had to wait for
    ClientKey awaited_by_{};
    std::list<Answer> answers_;  // the last that was used is first
    std::unordered_map<std::string_view, std::list<Answer>::iterator> by_key_;
    std::size_t bytes_ = 0;
    // Each is in line_, in repeats_, in retries_ or under way.
    std::unordered_map<std::string, Open> open_;
    std::deque<std::string> line_;
    std::deque<std::string> repeats_;  // retries that are due; they yield to line_
    std::deque<std::pair<LoopTime, std::string>> retries_;  // by the time they are due
    std::size_t under_way_ = 0;
    std::size_t parked_ = 0;  // of open_; ParkedMessages bounds them
    LoopTime answered_at_{0};
    LoopTime looked_at_{0};  // by end_late()
};

}  // namespace quorate::broker
