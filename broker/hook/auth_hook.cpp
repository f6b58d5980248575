#include "broker/hook/auth_hook.h"

#include <mutex>
#include <optional>
#include <utility>

#include <fmt/format.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>

#include "broker/hook/answer_cache.h"
#include "broker/hook/hook_service.h"
#include "broker/hook/request_line.h"
#include "proto/base/assert.h"
#include "proto/base/environment.h"
#include "proto/base/hash.h"

namespace quorate::broker {
namespace {

template <typename Yes>
HookAclAnswer answer_in(const Result<Yes>& result) {
    if (!result.ok()) return HookAclAnswer::Unavailable;
    return *result ? HookAclAnswer::Allowed : HookAclAnswer::Denied;
}

// The cache key of a request. The secret is random and never leaves this process.
std::string hash_of(const SecretText& question, const std::string& secret) {
    std::string out(32, '\0');
    ASSERT(
        HMAC(EVP_sha256(), secret.data(), static_cast<int>(secret.size()),
             reinterpret_cast<const unsigned char*>(question.view().data()), question.view().size(),
             reinterpret_cast<unsigned char*>(out.data()), nullptr) != nullptr,
        "out of memory");
    return out;
}

}  // namespace

class AuthHook::Impl {
  public:
    Impl(const HookOptions& options, std::unique_ptr<HookService> service, const Log& log)
        : options_(options),
          log_(log),
          secret_(fmt::format("{:x}{:x}", system_seed(), system_seed())),
          service_(std::move(service)),
          known_(kKnownMax, options.remember) {}

    bool ask(HookClient client, Then then, HookScheduling scheduling) {
        const std::optional<SecretText> question = service_->question(client);
        const std::string hash = question ? hash_of(*question, secret_) : std::string();
        if (std::unique_ptr<const Proof> known = find(hash); known != nullptr || !question) {
            then({true, std::move(known)});
            return true;
        }
        const auto asked = std::make_shared<const HookClient>(std::move(client));
        const auto send = [this, asked, hash, then](const RequestLine::Finish& finish) {
            const auto answered = [this, hash, asked_in = generation(), then,
                                   finish](Result<std::unique_ptr<Proof>> proof) {
                if (finish(answer_in(proof))) return;
                record_result(logins_, proof.ok() ? nullptr : &proof.error(),
                              options_.target.empty() ? options_.http.url : options_.target);
                if (!proof.ok()) return then({});
                if (*proof != nullptr) keep(hash, **proof, asked_in);
                then({true, std::move(proof).value()});
            };
            if (!service_->ask(*asked, answered))
                answered(Error{ErrorCode::Unavailable, "the request cannot be made"});
        };
        return login_line_.add({std::move(scheduling),
                                question->view().size() + asked->password.view().size(), send,
                                [then] { then({}); }});
    }

    void ask_acl(const HookAclQuestion& question, bool repeat,
                 const std::function<void(HookAclAnswer)>& then) {
        const auto send = [this, question, then](const RequestLine::Finish& finish) {
            service_->ask_acl(question, [this, then, finish](const Result<bool>& allowed,
                                                             const std::string& url) {
                finish(answer_in(allowed));
                record_result(checks_, allowed.ok() ? nullptr : &allowed.error(), url);
                then(answer_in(allowed));
            });
        };
        RequestLine& line = repeat ? repeat_line_ : check_line_;
        if (!line.add({{hash64(question.client_id, static_cast<uint64_t>(question.act))},
                       question.topic.size(),
                       send}) &&
            !stopped_)
            then(HookAclAnswer::Unavailable);
    }

    void forget() {
        const std::lock_guard lock(mutex_);
        known_.clear();
        ++generation_;
    }

    void tick() {
        for (RequestLine* line : {&login_line_, &check_line_, &repeat_line_})
            line->send_next();
    }

    void stop() {
        stopped_ = true;
        for (RequestLine* line : {&login_line_, &check_line_, &repeat_line_})
            line->stop();
        service_->stop();
    }

    [[nodiscard]] uint64_t generation() const { return generation_.load(); }
    [[nodiscard]] const HookOptions& options() const { return options_; }
    [[nodiscard]] HookService& service() { return *service_; }
    [[nodiscard]] bool failing() const {
        return is_failing(logins_) || is_failing(checks_) || service_->lost();
    }

  private:
    // Of one kind of request.
    struct Health {
        std::atomic<bool> failed{false};  // the last one
        std::atomic<int64_t> failed_at_ms{0};
    };

    [[nodiscard]] bool is_failing(const Health& health) const {
        if (!health.failed) return false;
        const int64_t expiry_ms = options_.failure_expiry.count();
        return expiry_ms == 0 || now().count() - health.failed_at_ms < expiry_ms;
    }

    [[nodiscard]] AnswerCache::Time now() const {
        return std::chrono::duration_cast<AnswerCache::Time>(clock_.now());
    }

    [[nodiscard]] std::unique_ptr<const Proof> find(const std::string& hash) {
        const std::lock_guard lock(mutex_);
        const Proof* const proof = known_.find(hash, now());
        return proof != nullptr ? std::make_unique<const Proof>(*proof) : nullptr;
    }

    void keep(const std::string& hash, const Proof& proof, uint64_t asked_in) {
        const std::lock_guard lock(mutex_);
        if (asked_in == generation_) known_.put(hash, proof, now());
    }

    // `error`: null after an answer.
    void record_result(Health& health, const Error* error, std::string_view target) {
        if (error != nullptr) health.failed_at_ms = now().count();
        if (stopped_ || health.failed.exchange(error != nullptr) == (error != nullptr)) return;
        if (error == nullptr) {
            log_.info({"auth_hook_recovered", "auth hook is available again"}, {});
            return;
        }
        if (&health == &logins_) {
            log_.error(
                {"auth_hook_unavailable", "auth hook unavailable; accepting cached clients only"},
                {{"target", target}, {"error", error->message}});
        } else {
            log_.error({"auth_hook_acl_unavailable",
                        "auth hook unavailable for ACL checks; packets wait for it"},
                       {{"target", target}, {"error", error->message}});
        }
    }

    const HookOptions options_;
    const Log log_;
    const std::string secret_;
    const SystemClock clock_;
    const std::unique_ptr<HookService> service_;
    Health logins_;
    Health checks_;
    std::atomic<bool> stopped_{false};
    RequestLine login_line_{options_.timeout};
    RequestLine check_line_{options_.timeout};
    RequestLine repeat_line_{options_.timeout};  // so that checks that keep failing slow no others
    std::atomic<uint64_t> generation_{0};
    std::mutex mutex_;
    AnswerCache known_;  // guarded by mutex_
};

AuthHook::AuthHook(Passkey, std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}

AuthHook::~AuthHook() {
    stop();
}

Result<std::unique_ptr<AuthHook>> AuthHook::open(const HookOptions& options, const Log& log) {
    auto service = options.target.empty() ? open_http_hook(options) : open_grpc_hook(options, log);
    if (!service.ok()) return service.error();
    return std::make_unique<AuthHook>(Passkey{},
                                      std::make_unique<Impl>(options, std::move(*service), log));
}

bool AuthHook::ask(HookClient client, Then then, HookScheduling scheduling) {
    return impl_->ask(std::move(client), std::move(then), std::move(scheduling));
}

void AuthHook::ask_acl(const HookAclQuestion& question, bool repeat,
                       const std::function<void(HookAclAnswer)>& then) {
    impl_->ask_acl(question, repeat, then);
}

void AuthHook::tick() {
    impl_->tick();
}

void AuthHook::forget() {
    impl_->forget();
}

uint64_t AuthHook::generation() const {
    return impl_->generation();
}

const HookOptions& AuthHook::options() const {
    return impl_->options();
}

Status AuthHook::set_headers(const std::string& headers) {
    return impl_->service().set_headers(headers);
}

bool AuthHook::failing() const {
    return impl_->failing();
}

void AuthHook::stop() {
    impl_->stop();
}

}  // namespace quorate::broker
