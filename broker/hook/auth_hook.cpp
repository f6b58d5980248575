#include "broker/hook/auth_hook.h"

#include <condition_variable>
#include <map>
#include <mutex>
#include <optional>
#include <utility>

#include <grpcpp/grpcpp.h>
#include <quorate/v1/hook.grpc.pb.h>

#include <fmt/format.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>

#include "broker/hook/answer_cache.h"
#include "proto/base/assert.h"
#include "proto/base/environment.h"

namespace quorate::broker {
namespace {

constexpr int kAnswerBytesMax = 256 << 10;

void describe(const HookClient& client, v1::HookQuestion& out) {
    out.set_client_id(client.client_id);
    out.set_username(client.username);
    out.set_password(client.password.view().data(), client.password.view().size());
    out.set_address(client.address);
    out.set_listener(client.listener);
    if (!client.certificate) return;
    v1::HookCertificate& certificate = *out.mutable_certificate();
    certificate.set_common_name(client.common_name);
    certificate.set_fingerprint_sha256(client.fingerprint_sha256);
    const auto add = [](const std::vector<std::string>& from, auto& to) {
        for (const std::string& each : from)
            *to.Add() = each;
    };
    add(client.dns_names, *certificate.mutable_dns_names());
    add(client.uris, *certificate.mutable_uris());
    add(client.emails, *certificate.mutable_emails());
}

// Of all that the service is told; no use without the secret, which this process has made up.
std::string hash_of(const v1::HookQuestion& question, const std::string& secret) {
    std::string text = secret + question.SerializeAsString();
    std::string out(32, '\0');
    ASSERT(EVP_Digest(text.data(), text.size(), reinterpret_cast<unsigned char*>(out.data()),
                      nullptr, EVP_sha256(), nullptr) == 1,
           "out of memory");
    OPENSSL_cleanse(text.data(), text.size());
    return out;
}

// Null: it is refused.
std::unique_ptr<const Proof> proof_of(const v1::HookQuestion& question,
                                      const v1::HookAnswer& answer, AnswerCache::Time now) {
    const std::string& name = answer.username().empty() ? question.username() : answer.username();
    if (!answer.allowed() || name.empty()) return nullptr;
    auto proof = std::make_unique<Proof>();
    proof->username = name;
    proof->groups.assign(answer.groups().begin(), answer.groups().end());
    proof->method = AuthMethod::Hook;
    if (answer.valid_s() != 0) proof->ends_at = now + std::chrono::seconds(answer.valid_s());
    if (answer.has_access()) {
        TokenAccess access;
        access.publish.assign(answer.access().publish().begin(), answer.access().publish().end());
        access.subscribe.assign(answer.access().subscribe().begin(),
                                answer.access().subscribe().end());
        proof->access = std::make_shared<const TokenAccess>(std::move(access));
    }
    return proof;
}

}  // namespace

class AuthHook::Impl {
  public:
    Impl(const HookOptions& options, std::unique_ptr<ServiceChannel> channel, const Log& log)
        : options_(options),
          log_(log),
          secret_(fmt::format("{:x}{:x}", system_seed(), system_seed())),
          channel_(std::move(channel)),
          known_(kKnownMax, options.remember) {}

    bool ask(const HookClient& client, Then then) {
        auto call = std::make_unique<Call>();
        describe(client, call->question);
        call->hash = hash_of(call->question, secret_);
        call->then = std::move(then);
        const auto remembered = find(call->hash);
        if (remembered) {
            call->then({true, std::make_unique<const Proof>(*remembered)});
            return true;
        }
        Call& asked = *call;
        uint64_t number = 0;
        {
            const std::lock_guard lock(mutex_);
            if (stopped_ || calls_.size() >= kAskedMax) return false;
            number = next_++;
            calls_[number] = std::move(call);
        }
        asked.context.set_deadline(std::chrono::system_clock::now() + options_.timeout);
        const std::unique_ptr<v1::AuthHook::Stub> stub = v1::AuthHook::NewStub(channel_->current());
        stub->async()->Authenticate(
            &asked.context, &asked.question, &asked.answer,
            [this, number](const grpc::Status& status) { answered(number, status); });
        return true;
    }

    void forget() {
        const std::lock_guard lock(mutex_);
        known_.clear();
    }

    void stop() {
        std::unique_lock lock(mutex_);
        stopped_ = true;
        for (const auto& [number, call] : calls_)
            call->context.TryCancel();
        over_.wait(lock, [this] { return calls_.empty(); });
    }

    [[nodiscard]] bool failing() const { return failing_.load() || channel_->lost(); }

  private:
    struct Call {
        ~Call() {
            OPENSSL_cleanse(question.mutable_password()->data(), question.password().size());
        }

        grpc::ClientContext context;
        v1::HookQuestion question;
        v1::HookAnswer answer;
        std::string hash;
        Then then;
    };

    [[nodiscard]] AnswerCache::Time now() const {
        return std::chrono::duration_cast<AnswerCache::Time>(clock_.now());
    }

    [[nodiscard]] std::optional<Proof> find(const std::string& hash) {
        const std::lock_guard lock(mutex_);
        const Proof* const proof = known_.find(hash, now());
        return proof != nullptr ? std::optional(*proof) : std::nullopt;
    }

    void answered(uint64_t number, const grpc::Status& status) {
        Call* call = nullptr;
        {
            const std::lock_guard lock(mutex_);
            call = calls_.at(number).get();
        }
        channel_->note(status);
        tell_failing(status);
        HookVerdict verdict;
        verdict.answered = status.ok();
        if (status.ok()) verdict.proof = proof_of(call->question, call->answer, now());
        if (verdict.proof != nullptr) {
            const std::lock_guard lock(mutex_);
            known_.put(call->hash, *verdict.proof, now());
        }
        call->then(std::move(verdict));
        const std::lock_guard lock(mutex_);
        calls_.erase(number);
        if (stopped_) over_.notify_all();
    }

    void tell_failing(const grpc::Status& status) {
        if (status.error_code() == grpc::StatusCode::CANCELLED) return;  // stop()
        if (failing_.exchange(!status.ok()) == !status.ok()) return;
        if (status.ok()) {
            log_.info({"auth_hook_recovered", "auth hook is available again"}, {});
        } else {
            log_.error(
                {"auth_hook_unavailable", "auth hook unavailable; accepting cached clients only"},
                {{"target", options_.target}, {"error", status.error_message()}});
        }
    }

    const HookOptions options_;
    const Log log_;
    const std::string secret_;
    const SystemClock clock_;
    const std::unique_ptr<ServiceChannel> channel_;
    std::atomic<bool> failing_{false};
    std::mutex mutex_;
    std::condition_variable over_;
    std::map<uint64_t, std::unique_ptr<Call>> calls_;  // these four guarded by mutex_
    uint64_t next_ = 0;
    AnswerCache known_;
    bool stopped_ = false;
};

AuthHook::AuthHook(Passkey, std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}

AuthHook::~AuthHook() {
    stop();
}

Result<std::unique_ptr<AuthHook>> AuthHook::open(const HookOptions& options, const Log& log) {
    auto channel = ServiceChannel::open(options, kAnswerBytesMax, log);
    if (!channel.ok()) return channel.error();
    return std::make_unique<AuthHook>(Passkey{},
                                      std::make_unique<Impl>(options, std::move(*channel), log));
}

bool AuthHook::ask(const HookClient& client, Then then) {
    return impl_->ask(client, std::move(then));
}

void AuthHook::forget() {
    impl_->forget();
}

bool AuthHook::failing() const {
    return impl_->failing();
}

void AuthHook::stop() {
    impl_->stop();
}

}  // namespace quorate::broker
