// Caches the auth hook's ACL answers on one event loop, by user, client ID, action and topic, and
// tracks the clients that wait for an answer.
//
//   ask() ──► cached ──► Allowed, Denied
//        └──► Unknown ──► in line ──► under way ──► answer: cached, its clients are resumed
//                            ▲            └───────► none: again after kRetryAfter
//
// An answer is valid for auth.hook.acl_remember and never longer. An answer in use is refreshed
// before it expires, so a busy client does not pause. A client that has waited for
// mqtt.publish_timeout without progress is disconnected (end_late() has the exceptions): nothing is
// allowed or denied for lack of an answer.
//
// Thread: the event loop's; the hook posts its answers to it. Owner: AccessDesk. Errors: they are
// counted here and logged by the hook. Bounded: the cache is an LRU of auth.hook.acl_cache_bytes.
// Checks without a waiting client are limited to kUnderWayMax, and the others by the number of
// waiting packets. Spec: G9.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <list>
#include <optional>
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

    // Says what ask() does if the cache has no answer.
    enum class Need : uint8_t {
        None,  // The hook is not asked.
        Soon,  // The hook is asked if few checks are open.
        Now,   // The hook is asked, and its answer resumes the client.
    };

    HookAcl(LoopContext& loop, std::function<void(Client&)> resume)
        : loop_(loop), resume_(std::move(resume)) {}

    // `kind` describes the PUBLISH or the subscription. Requires: FrontEndOptions::hook is set.
    [[nodiscard]] Clearance ask(const Client& client, HookAct act, std::string_view topic,
                                Need need, AccessKinds kind = 0);
    // Asks about a subscription after the hook has denied its message on `topic`. Allowed needs the
    // answers no, yes and no in this order, so a short spell of denials never passes for a steady
    // denial of the topic. Unknown: the next answer resumes the client.
    [[nodiscard]] Clearance ask_despite_denial(const Client& client, std::string_view topic,
                                               std::string_view filter, AccessKinds kind);
    // Whether a cached denial has replaced a permission within auth.suspend_for.
    [[nodiscard]] bool was_allowed(const Client& client, std::string_view topic);
    // Returns true if the endpoint authorizes subscriptions instead of their messages, as in EMQX.
    [[nodiscard]] bool judges_filters() const;
    // Returns true if the check of a delivery has failed so often that its topic is to be parked.
    [[nodiscard]] bool fails(const Client& client, std::string_view topic);
    // Runs ten times a second.
    void tick();

  private:
    struct Answer {
        std::string key;
        LoopTime at{0};
        uint64_t generation = 0;  // see AuthHook::generation()
        bool allowed = false;
        uint64_t serial = 0;  // counts the answers of this loop
        // The rest describes an unbroken run of denials.
        uint64_t denied_since = 0;  // a serial
        std::optional<LoopTime> allowed_until{};
        bool steady = false;  // see ask_despite_denial()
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
    // Returns the cached answer for key_, however old, or null.
    [[nodiscard]] Answer* cached();
    // Has the client resumed by a new answer for key_.
    void await(const Client& client, HookAct act, std::string_view topic, AccessKinds kind);
    void on_failure(const std::string& key);
    // Returns the open check for key_, and starts it if there is none.
    Open& open(const Client& client, HookAct act, std::string_view topic, AccessKinds kind);
    void close(const std::string& key);
    void send_next();
    void on_answer(const std::string& key, uint64_t generation, HookAclAnswer answer);
    void keep(const std::string& key, uint64_t generation, bool allowed);
    void forget(std::list<Answer>::iterator answer);
    void end_late();

    LoopContext& loop_;
    const std::function<void(Client&)> resume_;
    std::string key_;      // the key of the current check
    std::string awaited_;  // the key of the last check that a client had to wait for
    ClientKey awaited_by_{};
    std::list<Answer> answers_;  // most recently used first
    std::unordered_map<std::string_view, std::list<Answer>::iterator> by_key_;
    std::size_t bytes_ = 0;
    uint64_t answers_taken_ = 0;
    // Each open check is in line_, in repeats_, in retries_, or in flight.
    std::unordered_map<std::string, Open> open_;
    std::deque<std::string> line_;
    std::deque<std::string> repeats_;  // retries that are due; they yield to line_
    std::deque<std::pair<LoopTime, std::string>> retries_;  // by the time they are due
    std::size_t under_way_ = 0;
    std::size_t parked_ = 0;  // parked checks in open_; ParkedMessages bounds them
    LoopTime answered_at_{0};
    LoopTime looked_at_{0};  // when end_late() last ran
};

}  // namespace quorate::broker
