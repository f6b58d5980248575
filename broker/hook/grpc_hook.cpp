// The auth hook as quorate.v1.AuthHook. Spec: proto/quorate/v1/hook.proto.
#include <algorithm>
#include <condition_variable>
#include <map>
#include <mutex>
#include <utility>

#include <grpcpp/grpcpp.h>
#include <quorate/v1/hook.grpc.pb.h>

#include <nlohmann/json.hpp>
#include <openssl/crypto.h>

#include "broker/access/client_rules.h"
#include "broker/hook/hook_replies.h"
#include "broker/hook/hook_service.h"
#include "proto/base/environment.h"
#include "proto/mqtt/topic.h"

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

void wipe_password(v1::HookQuestion& question) {
    OPENSSL_cleanse(question.mutable_password()->data(), question.password().size());
}

// In the form that read_client_rules() takes.
nlohmann::json rights_of(const v1::HookAnswer& answer) {
    nlohmann::json out =
        answer.rules().empty() ? nlohmann::json::object() : nlohmann::json::array();
    for (const v1::HookRule& each : answer.rules()) {
        nlohmann::json& rule = out.emplace_back();
        rule["permission"] = each.permission();
        rule["action"] = each.action();
        rule["topic"] = each.topic();
        if (!each.retain().empty()) rule["retain"] = each.retain();
        for (const uint32_t qos : each.qos())
            rule["qos"].push_back(qos);
    }
    if (out.is_array()) return out;
    for (const bool publish : {true, false}) {
        for (const std::string& filter :
             publish ? answer.access().publish() : answer.access().subscribe()) {
            if (mqtt::valid_topic_filter(filter))
                out[publish ? "publish" : "subscribe"].push_back(filter);
        }
    }
    return out;
}

// A service that was built from another hook.proto may send a limit that is not known here.
Status check_fields(const google::protobuf::Message& message, const std::string& path,
                    const HookEndpoint& endpoint) {
    const auto& unknown = message.GetReflection()->GetUnknownFields(message);
    for (int i = 0; i < unknown.field_count(); ++i) {
        const std::string name = path + std::to_string(unknown.field(i).number());
        if (std::ranges::count(endpoint.ignored_members, name) == 0)
            return unused_member_error(name, false);
    }
    return {};
}

Status check_answer(const v1::HookAnswer& answer, const HookEndpoint& endpoint) {
    if (answer.has_access() && !answer.rules().empty() &&
        std::ranges::count(endpoint.ignored_members, "access") == 0)
        return Error{ErrorCode::Unavailable,
                     "expected either \"access\" or \"rules\" in the response"};
    for (const v1::HookRule& rule : answer.rules()) {
        if (Status known = check_fields(rule, "rules.", endpoint); !known.ok()) return known;
    }
    if (Status known = check_fields(answer.access(), "access.", endpoint); !known.ok())
        return known;
    return check_fields(answer, "", endpoint);
}

// Null: it is refused.
Result<std::unique_ptr<Proof>> proof_of(const v1::HookQuestion& question,
                                        const v1::HookAnswer& answer,
                                        const HookEndpoint& endpoint) {
    const std::string& name = answer.username().empty() ? question.username() : answer.username();
    if (!answer.allowed() || name.empty()) return std::unique_ptr<Proof>();
    if (const Status meant = check_answer(answer, endpoint); !meant.ok()) return meant.error();
    auto proof = std::make_unique<Proof>();
    proof->username = name;
    proof->groups.assign(answer.groups().begin(), answer.groups().end());
    proof->method = AuthMethod::Hook;
    proof->tenant = answer.tenant();
    proof->lacks_tenant = !endpoint.tenant_member.empty() && answer.tenant().empty();
    const auto now = std::chrono::duration_cast<std::chrono::milliseconds>(SystemClock().now());
    if (answer.valid_s() != 0) proof->ends_at = now + std::chrono::seconds(answer.valid_s());
    if (!answer.has_access() && answer.rules().empty()) return proof;
    auto rules = read_client_rules(rights_of(answer), RightsSource::Hook);
    if (!rules) return rules.error();
    proof->access = std::move(rules).value();
    return proof;
}

class GrpcHook final : public HookService {
  public:
    GrpcHook(const HookOptions& options, std::unique_ptr<ServiceChannel> channel)
        : timeout_(options.timeout), endpoint_(options.http), channel_(std::move(channel)) {}

    [[nodiscard]] std::optional<SecretText> question(const HookClient& client) const override {
        v1::HookQuestion asked;
        describe(client, asked);
        std::string text = asked.SerializeAsString();
        SecretText out(text);
        OPENSSL_cleanse(text.data(), text.size());
        wipe_password(asked);
        return out;
    }

    bool ask(const HookClient& client, LoginThen then) override {
        auto call = std::make_unique<Call>();
        describe(client, call->question);
        call->then = std::move(then);
        Call& asked = *call;
        uint64_t number = 0;
        {
            const std::lock_guard lock(mutex_);
            if (stopped_) return false;
            number = next_++;
            calls_[number] = std::move(call);
        }
        asked.context.set_deadline(std::chrono::system_clock::now() + timeout_);
        const std::unique_ptr<v1::AuthHook::Stub> stub = v1::AuthHook::NewStub(channel_->current());
        stub->async()->Authenticate(
            &asked.context, &asked.question, &asked.answer,
            [this, number](const grpc::Status& status) { answered(number, status); });
        return true;
    }

    [[nodiscard]] bool lost() const override { return channel_->lost(); }

    void stop() override {
        std::unique_lock lock(mutex_);
        stopped_ = true;
        for (const auto& [number, call] : calls_)
            call->context.TryCancel();
        over_.wait(lock, [this] { return calls_.empty(); });
    }

  private:
    struct Call {
        ~Call() { wipe_password(question); }

        grpc::ClientContext context;
        v1::HookQuestion question;
        v1::HookAnswer answer;
        LoginThen then;
    };

    void answered(uint64_t number, const grpc::Status& status) {
        Call* call = nullptr;
        {
            const std::lock_guard lock(mutex_);
            call = calls_.at(number).get();
        }
        channel_->note(status);
        if (status.ok()) {
            call->then(proof_of(call->question, call->answer, endpoint_));
        } else {
            call->then(Error{ErrorCode::Unavailable, status.error_message()});
        }
        const std::lock_guard lock(mutex_);
        calls_.erase(number);
        if (stopped_) over_.notify_all();
    }

    const std::chrono::milliseconds timeout_;
    const HookEndpoint endpoint_;
    const std::unique_ptr<ServiceChannel> channel_;
    std::mutex mutex_;  // guards the rest
    std::condition_variable over_;
    std::map<uint64_t, std::unique_ptr<Call>> calls_;
    uint64_t next_ = 0;
    bool stopped_ = false;
};

}  // namespace

Result<std::unique_ptr<HookService>> open_grpc_hook(const HookOptions& options, const Log& log) {
    auto channel = ServiceChannel::open(options, kAnswerBytesMax, log);
    if (!channel.ok()) return channel.error();
    return std::unique_ptr<HookService>(std::make_unique<GrpcHook>(options, std::move(*channel)));
}

}  // namespace quorate::broker
