// The auth hook as an HTTP endpoint. Logins and ACL checks have connections of their own, so that
// neither can keep the other waiting.
#include <mutex>
#include <utility>

#include <openssl/crypto.h>

#include "broker/hook/hook_replies.h"
#include "broker/hook/hook_requests.h"
#include "broker/hook/hook_service.h"
#include "broker/hook/http_caller.h"
#include "proto/base/environment.h"

namespace quorate::broker {
namespace {

HttpCallerOptions caller_options(const HookOptions& options) {
    return {options.timeout, options.ca, options.cert, options.key, options.http.verify};
}

class HttpHook final : public HookService {
  public:
    explicit HttpHook(const HookOptions& options)
        : endpoint_(options.http), logins_(caller_options(options)) {
        if (!endpoint_.acl_url.empty() || !endpoint_.superuser_url.empty())
            checks_ = std::make_unique<HttpCaller>(caller_options(options));
    }

    // What a request does not hold, such as the client's address, does not change its answer.
    [[nodiscard]] std::optional<SecretText> question(const HookClient& client) const override {
        const std::optional<HookRequest> request = login_request(endpoint_, headers(), client);
        if (!request) return std::nullopt;
        std::string text;
        const auto add = [&text](std::string_view part) {
            text.append(std::to_string(part.size())).append(":").append(part);
        };
        add(client.username);
        add(client.client_id);
        add(request->url.view());
        for (const SecretText& header : request->headers)
            add(header.view());
        add(request->body.view());
        SecretText out(text);
        OPENSSL_cleanse(text.data(), text.size());
        return out;
    }

    bool ask(const HookClient& client, LoginThen then) override {
        std::optional<HookRequest> request = login_request(endpoint_, headers(), client);
        const auto read = [this, username = client.username,
                           done = std::move(then)](const Result<HookReply>& reply) {
            if (!reply.ok()) return done(reply.error());
            note_login(*reply);
            using std::chrono::duration_cast;
            const SystemClock clock;
            done(read_login_reply(endpoint_, *reply,
                                  {username, duration_cast<std::chrono::milliseconds>(clock.now()),
                                   duration_cast<std::chrono::seconds>(clock.wall())}));
        };
        return request && logins_.call(std::move(*request), read);
    }

    // A proxy answers 404 while its endpoint is gone. So a 404 denies only if it comes again after
    // the endpoint has shown by a 2xx that it is there.
    void ask_acl(const HookAclQuestion& asked, const AclThen& then) override {
        decide(asked, [this, asked, then](const Decision& first) {
            if (!first.by_404) return then(first.allowed, *first.url);
            prove_presence([this, asked, then, url = first.url](bool present) {
                if (!present) {
                    return then(Error{ErrorCode::Unavailable,
                                      "HTTP status 404, and no later request has got a 2xx"},
                                *url);
                }
                decide(asked, [then](const Decision& again) { then(again.allowed, *again.url); });
            });
        });
    }

    Status set_headers(const std::string& text) override {
        auto parsed = parse_hook_headers(text, "headers_file", endpoint_.format);
        if (!parsed.ok()) return parsed.error();
        const std::lock_guard lock(mutex_);
        headers_ = std::move(parsed).value();
        return {};
    }

    void stop() override {
        logins_.stop();
        if (checks_ != nullptr) checks_->stop();
    }

  private:
    struct Check {
        HookAclQuestion question;
        bool of_superuser = false;
    };
    struct Decision {
        Result<bool> allowed;
        const std::string* url = nullptr;
        bool by_404 = false;
        bool by_2xx = false;
    };
    using Decided = std::function<void(const Decision&)>;
    enum class Doubt : uint8_t { None, Open, LoginSince };

    [[nodiscard]] std::vector<std::string> headers() const {
        const std::lock_guard lock(mutex_);
        return headers_;
    }

    // A yes to either request allows. Only a no to both denies.
    void decide(const HookAclQuestion& asked, const Decided& then) {
        check({asked, true}, [this, asked, then](const Decision& superuser) {
            if (superuser.allowed.ok() && *superuser.allowed) return then(superuser);
            check({asked, false}, [superuser, then](Decision own) {
                const bool no = own.allowed.ok() && !*own.allowed;
                if (no && !superuser.allowed.ok()) return then(superuser);
                own.by_404 = no && (own.by_404 || superuser.by_404);
                then(own);
            });
        });
    }

    // Without a request the answer is no.
    void check(const Check& asked, const Decided& then) {
        const std::string* url = asked.of_superuser ? &endpoint_.superuser_url : &endpoint_.acl_url;
        std::optional<HookRequest> request =
            asked.of_superuser ? superuser_request(endpoint_, headers(), asked.question)
                               : acl_request(endpoint_, headers(), asked.question);
        if (!request) return then({false, url});
        checks_->call(
            std::move(*request), [this, asked, url, then](const Result<HookReply>& reply) {
                if (!reply.ok()) return then({reply.error(), url});
                const bool success = reply->status / 100 == 2;
                if (success) {
                    const std::lock_guard lock(mutex_);
                    witness_ = asked;
                    doubt_ = Doubt::None;
                }
                then({read_acl_reply(endpoint_, *reply), url, reply->status == 404, success});
            });
    }

    // Repeats the last check that got a 2xx. If there is none, or its right is gone, a login since
    // the last doubtful 404 has to do.
    void prove_presence(const std::function<void(bool)>& then) {
        const auto by_login = [this, then] {
            std::unique_lock lock(mutex_);
            const bool vouched = std::exchange(doubt_, Doubt::Open) == Doubt::LoginSince;
            lock.unlock();
            then(vouched);
        };
        std::unique_lock lock(mutex_);
        const std::optional<Check> witness = witness_;
        lock.unlock();
        if (!witness) return by_login();
        check(*witness,
              [then, by_login](const Decision& got) { got.by_2xx ? then(true) : by_login(); });
    }

    void note_login(const HookReply& reply) {
        const std::lock_guard lock(mutex_);
        if (reply.status / 100 == 2 && doubt_ == Doubt::Open) doubt_ = Doubt::LoginSince;
    }

    const HookEndpoint endpoint_;
    mutable std::mutex mutex_;
    std::vector<std::string> headers_;  // guarded by mutex_
    std::optional<Check> witness_;      // guarded by mutex_
    Doubt doubt_ = Doubt::None;         // guarded by mutex_
    HttpCaller logins_;
    std::unique_ptr<HttpCaller> checks_;  // null: there is no URL for them
};

}  // namespace

Result<std::unique_ptr<HookService>> open_http_hook(const HookOptions& options) {
    for (const Status& checked : {check_hook_url(options.http), check_hook_body(options.http)}) {
        if (!checked.ok()) return checked.error();
    }
    std::unique_ptr<HookService> hook = std::make_unique<HttpHook>(options);
    if (const Status set = hook->set_headers(options.http.headers); !set.ok()) return set.error();
    return hook;
}

}  // namespace quorate::broker
