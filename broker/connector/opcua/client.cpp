#include "broker/connector/opcua/client.h"

#include <algorithm>
#include <iterator>
#include <mutex>

#include <open62541/client.h>
#include <open62541/client_config_default.h>
#include <open62541/plugin/securitypolicy_default.h>

#include <fmt/format.h>

#include "broker/connector/api/library_memory.h"
#include "broker/connector/opcua/codec.h"

namespace quorate::broker::connector::opcua {
namespace {

// A server has few sessions, and a holder that dies keeps one for so long.
constexpr UA_UInt32 kSessionTimeoutMs = 30'000;
// Anyone can answer on a channel without a session.
constexpr UA_UInt32 kDiscoveryBytesMax = 1U << 20U;
constexpr std::size_t kPoliciesMax = 3;

UA_Logger* silent_logger() {
    static UA_Logger logger{[](void*, UA_LogLevel, UA_LogCategory, const char*, va_list) {},
                            nullptr, nullptr};
    return &logger;
}

UA_String alias_of(const std::string& text) {
    return {text.size(), reinterpret_cast<UA_Byte*>(const_cast<char*>(text.data()))};
}

void assign(UA_String& target, const std::string& text) {
    const UA_String source = alias_of(text);
    UA_String_clear(&target);
    if (!text.empty()) UA_String_copy(&source, &target);
}

UA_StatusCode add_policy(Policy policy, const Identity& identity, UA_SecurityPolicy*& list,
                         std::size_t& size) {
    // mbedTLS fills its global tables at their first use.
    static std::mutex mutex;
    const std::lock_guard lock(mutex);
    if (list == nullptr)
        list = static_cast<UA_SecurityPolicy*>(UA_calloc(kPoliciesMax, sizeof(UA_SecurityPolicy)));
    if (list == nullptr) return UA_STATUSCODE_BADOUTOFMEMORY;
    const auto make = policy == Policy::Basic256Sha256  ? UA_SecurityPolicy_Basic256Sha256
                      : policy == Policy::Basic128Rsa15 ? UA_SecurityPolicy_Basic128Rsa15
                      : policy == Policy::Aes128Sha256RsaOaep
                          ? UA_SecurityPolicy_Aes128Sha256RsaOaep
                          : UA_SecurityPolicy_Aes256Sha256RsaPss;
    const UA_StatusCode status =
        policy == Policy::None
            ? UA_SecurityPolicy_None(&list[size], UA_BYTESTRING_NULL, silent_logger())
            : make(&list[size], alias_of(identity.certificate), alias_of(identity.key),
                   silent_logger());
    if (status == UA_STATUSCODE_GOOD) ++size;
    return status;
}

UA_StatusCode add_policies(UA_ClientConfig& config, const Login& login) {
    const Policy token = login.endpoint.token_policy;
    std::vector<Policy> policies{Policy::None, login.security.policy, token};
    std::ranges::sort(policies);
    policies.erase(std::unique(policies.begin(), policies.end()), policies.end());
    for (const Policy policy : policies) {
        const UA_StatusCode status = add_policy(policy, login.identity, config.securityPolicies,
                                                config.securityPoliciesSize);
        if (status != UA_STATUSCODE_GOOD) return status;
    }
    if (token == Policy::None) return UA_STATUSCODE_GOOD;
    return add_policy(token, login.identity, config.authSecurityPolicies,
                      config.authSecurityPoliciesSize);
}

// The library then takes only this certificate, policy, mode and kind of login.
UA_StatusCode set_endpoint(UA_ClientConfig& config, const std::string& url, const Login& login) {
    UA_EndpointDescription& endpoint = config.endpoint;
    assign(config.endpointUrl, url);
    assign(endpoint.endpointUrl, url);
    assign(endpoint.serverCertificate, login.endpoint.certificate);
    assign(endpoint.securityPolicyUri, policy_uri(login.security.policy));
    endpoint.securityMode = static_cast<UA_MessageSecurityMode>(login.security.mode);
    // It filters the result of FindServers. If no server passes, the library keeps the URL.
    assign(config.applicationUri, "urn:quorate:no-such-server");
    UA_UserTokenPolicy* token = UA_UserTokenPolicy_new();
    if (token == nullptr) return UA_STATUSCODE_BADOUTOFMEMORY;
    endpoint.userIdentityTokens = token;
    endpoint.userIdentityTokensSize = 1;
    assign(token->policyId, login.endpoint.token_id);
    assign(token->securityPolicyUri, policy_uri(login.endpoint.token_policy));
    if (login.user.empty()) return UA_STATUSCODE_GOOD;
    token->tokenType = UA_USERTOKENTYPE_USERNAME;
    return UA_ClientConfig_setAuthenticationUsername(&config, login.user.c_str(),
                                                     login.password.c_str());
}

UA_StatusCode fill_config(UA_ClientConfig& config, const std::string& url, const Login& login) {
    if (const UA_StatusCode status = add_policies(config, login); status != UA_STATUSCODE_GOOD)
        return status;
    assign(config.clientDescription.applicationUri,
           login.identity.uri.empty() ? "urn:quorate" : login.identity.uri);
    assign(config.clientDescription.productUri, "urn:quorate");
    assign(config.clientDescription.applicationName.text, "Quorate");
    if (const UA_StatusCode status = UA_ClientConfig_setDefault(&config);
        status != UA_STATUSCODE_GOOD)
        return status;
    config.timeout = 0;  // a reply after the library's time-out would end the channel
    config.noReconnect = true;
    config.noNewSession = true;
    return set_endpoint(config, url, login);
}

// Null: the channel has no security.
UA_SecurityPolicy* channel_policy(const UA_ClientConfig& config) {
    if (config.endpoint.securityMode == UA_MESSAGESECURITYMODE_NONE) return nullptr;
    // add_policies() has added it.
    UA_SecurityPolicy* policy = config.securityPolicies;
    while (!UA_String_equal(&policy->policyUri, &config.endpoint.securityPolicyUri))
        ++policy;
    return policy;
}

// OPC 10000-4 §5.6.2: the server signs our certificate and nonce.
bool is_signed_by_server(const UA_ClientConfig& config, const std::string& nonce,
                         const UA_ByteString& signature) {
    const UA_SecurityPolicy* policy = channel_policy(config);
    if (policy == nullptr) return true;
    const UA_ByteString& own = policy->localCertificate;
    const std::string text = std::string(reinterpret_cast<char*>(own.data), own.length) + nonce;
    const UA_ByteString data = alias_of(text);
    void* context = nullptr;
    if (policy->channelModule.newContext(policy, &config.endpoint.serverCertificate, &context) !=
        UA_STATUSCODE_GOOD)
        return false;
    const auto& algorithm = policy->asymmetricModule.cryptoModule.signatureAlgorithm;
    const bool valid = signature.length == algorithm.getRemoteSignatureSize(context) &&
                       algorithm.verify(context, &data, &signature) == UA_STATUSCODE_GOOD;
    policy->channelModule.deleteContext(context);
    return valid;
}

}  // namespace

// The check of a chunk's signature is the only place where the library shows it decrypted.
struct Client::SignatureHook {
    // The library passes no pointer of ours to that check.
    static inline thread_local const SignatureHook* serving = nullptr;

    MessageGuard& guard;
    decltype(UA_SecurityPolicySignatureAlgorithm::verify) verify;
    bool padded;

    static UA_StatusCode on_verify(void* context, const UA_ByteString* content,
                                   const UA_ByteString* signature) noexcept {
        const UA_StatusCode status = serving->verify(context, content, signature);
        if (status != UA_STATUSCODE_GOOD) return status;
        std::string_view chunk(reinterpret_cast<const char*>(content->data), content->length);
        const std::size_t padding = serving->padded ? static_cast<uint8_t>(chunk.back()) + 1U : 0;
        chunk.remove_suffix(std::min(padding, chunk.size()));
        return serving->guard.admits_chunk(chunk) ? status : UA_STATUSCODE_BADDECODINGERROR;
    }
};

Client::Client(RequestLimit& limit) : limit_(limit) {}

Client::~Client() {
    // With a channel, deleting would wait for the server.
    abort();
    if (client_ != nullptr) UA_Client_delete(client_);
}

Status Client::configure(const std::string& url, const Login* login) {
    const Error no_memory{ErrorCode::Unavailable, "cannot set up the client: out of memory"};
    UA_ClientConfig initial{};
    initial.logging = silent_logger();
    initial.noSession = true;  // see request_session()
    needs_session_ = login != nullptr;
    client_ = UA_Client_newWithConfig(&initial);
    if (client_ == nullptr) return no_memory;
    UA_ClientConfig& config = *UA_Client_getConfig(client_);
    config.eventLoop = UA_EventLoop_new_POSIX(config.logging);
    if (config.eventLoop == nullptr) return no_memory;
    config.eventLoop->registerEventSource(config.eventLoop, transport_.event_source());
    const UA_StatusCode status = fill_config(config, url, login != nullptr ? *login : Login{});
    config.localConnectionConfig.localMaxMessageSize =
        needs_session_ ? LibraryMemory::opcua_answer_bytes() : kDiscoveryBytesMax;
    if (status != UA_STATUSCODE_GOOD) {
        return Error{ErrorCode::InvalidArgument,
                     "cannot use the connector's certificate and key: " + status_code(status).name};
    }
    if (UA_SecurityPolicy* policy = channel_policy(config)) {
        auto& verify = policy->symmetricModule.cryptoModule.signatureAlgorithm.verify;
        hook_ = std::make_unique<SignatureHook>(
            SignatureHook{guard_, std::exchange(verify, SignatureHook::on_verify),
                          config.endpoint.securityMode == UA_MESSAGESECURITYMODE_SIGNANDENCRYPT});
    }
    return {};
}

void Client::start(UniqueFd socket) {
    loss_.reset();
    replies_.clear();
    stage_ = Stage::Hello;
    guard_ = {};
    transport_.adopt(std::move(socket), hook_ ? nullptr : &guard_);
    if (const UA_StatusCode status = __UA_Client_connect(client_, true);
        status != UA_STATUSCODE_GOOD) {
        loss_ = Loss{status_code(status).name};
        abort();
    }
}

void Client::serve_transport() {
    SignatureHook::serving = hook_.get();
    transport_.serve();
    SignatureHook::serving = nullptr;
}

void Client::serve() {
    if (loss_) return;
    serve_transport();
    note_progress();
    if (stage_ == Stage::ChannelOpen && can_send() && std::exchange(needs_session_, false))
        request_session();
    for (Pending& part : std::exchange(parts_, {}))
        submit(std::move(part));
    if (pending_.size() > kUnansweredMax)
        loss_ = Loss{fmt::format("the server has left {} requests unanswered", kUnansweredMax)};
    if (!loss_) note_loss();
    if (loss_) abort();
}

// The library's own request fails if the server sends its CA's certificate along with its own.
void Client::request_session() {
    constexpr std::size_t kNonceBytes = 32;
    const UA_ClientConfig& config = *UA_Client_getConfig(client_);
    UA_CreateSessionRequest request{};
    request.clientDescription = config.clientDescription;
    request.endpointUrl = config.endpointUrl;
    request.sessionName = config.clientDescription.applicationName.text;
    request.requestedSessionTimeout = kSessionTimeoutMs;
    request.maxResponseMessageSize = LibraryMemory::opcua_answer_bytes();
    UA_StatusCode status = UA_STATUSCODE_GOOD;
    if (const UA_SecurityPolicy* policy = channel_policy(config)) {
        nonce_.resize(kNonceBytes);
        request.clientNonce = alias_of(nonce_);
        request.clientCertificate = policy->localCertificate;
        status = policy->symmetricModule.generateNonce(policy->policyContext, &request.clientNonce);
    }
    if (status == UA_STATUSCODE_GOOD) {
        status = __UA_Client_AsyncService(client_, &request,
                                          &UA_TYPES[UA_TYPES_CREATESESSIONREQUEST], on_session,
                                          &UA_TYPES[UA_TYPES_CREATESESSIONRESPONSE], this, nullptr);
    }
    if (status != UA_STATUSCODE_GOOD)
        loss_ = Loss{"cannot ask for a session: " + status_code(status).name};
}

void Client::on_session(UA_Client* client, void* self, uint32_t /*id*/, void* response) noexcept {
    Client& owner = *static_cast<Client*>(self);
    if (owner.transport_.closing()) return;
    const auto& created = *static_cast<const UA_CreateSessionResponse*>(response);
    UA_ClientConfig& config = *UA_Client_getConfig(client);
    UA_StatusCode status = created.responseHeader.serviceResult;
    if (status == UA_STATUSCODE_GOOD) {
        if (!is_signed_by_server(config, owner.nonce_, created.serverSignature.signature)) {
            owner.loss_ = Loss{"the connector refused the server's signature of the session"};
            return;
        }
        status = UA_Client_activateSessionAsync(client, created.authenticationToken,
                                                created.serverNonce);
        config.noSession = false;  // so that another start() activates it again
    }
    if (status != UA_STATUSCODE_GOOD) owner.loss_ = Loss{status_code(status).name};
}

void Client::note_progress() {
    UA_SecureChannelState channel{};
    UA_SessionState session{};
    UA_Client_getState(client_, &channel, &session, nullptr);
    if (channel == UA_SECURECHANNELSTATE_OPN_SENT) stage_ = Stage::OpeningChannel;
    if (channel != UA_SECURECHANNELSTATE_OPEN) return;
    limit_.set_bytes(announced_bytes(transport_.acknowledge()));
    stage_ = std::max(stage_, session == UA_SESSIONSTATE_ACTIVATED            ? Stage::Active
                              : session == UA_SESSIONSTATE_ACTIVATE_REQUESTED ? Stage::Activating
                                                                              : Stage::ChannelOpen);
}

void Client::note_loss() {
    UA_StatusCode status = UA_STATUSCODE_GOOD;
    UA_Client_getState(client_, nullptr, nullptr, &status);
    if (status == UA_STATUSCODE_GOOD && transport_.fd() >= 0) return;
    // The library has no other status for a channel that has closed without an error message.
    if (status != UA_STATUSCODE_GOOD && status != UA_STATUSCODE_BADNOTCONNECTED) {
        loss_ = Loss{status_code(status).name};
    } else if (!transport_.error().empty()) {
        loss_ = Loss{transport_.error()};
    } else {
        loss_ = Loss{fmt::format("an answer of the server is invalid or larger than {} MiB",
                                 LibraryMemory::opcua_answer_bytes() >> 20U),
                     stage_ == Stage::Active};
        // The library calls back with its own status before it closes the channel.
        if (!replies_.empty() && (replies_.back().status.bits == UA_STATUSCODE_BADDECODINGERROR ||
                                  replies_.back().status.bits == UA_STATUSCODE_BADENCODINGERROR))
            replies_.back().undecodable = true;
    }
    loss_->of_channel = true;
}

void Client::abort() {
    if (!loss_) loss_ = Loss{"the connection is closed"};
    transport_.abort();
    pending_.clear();
    parts_.clear();
}

void Client::close_channel() {
    if (loss_) return;
    UA_Client_disconnectSecureChannelAsync(client_);
    serve_transport();
    abort();
}

bool Client::has_session() const {
    UA_SessionState session{};
    UA_Client_getState(client_, nullptr, &session, nullptr);
    return session != UA_SESSIONSTATE_CLOSED;
}

bool Client::can_send() const {
    return !loss_ && !transport_.closing() && transport_.flushed();
}

uint64_t Client::send(Request request) {
    submit({++last_ticket_, std::move(request)});
    return last_ticket_;
}

void Client::submit(Pending pending) {
    if (loss_) return;
    if (Read* read = std::get_if<Read>(&pending.request)) {
        std::ranges::move(pending.rest, std::back_inserter(read->items));
        RequestLimit::Room room = limit_.room(std::min(facts_.reads_max, pending.part_max));
        std::size_t size = 0;
        while (size < read->items.size() && room.take(read->items[size].node))
            ++size;
        pending.rest.assign(read->items.begin() + static_cast<std::ptrdiff_t>(size),
                            read->items.end());
        read->items.resize(size);
    }
    UA_StatusCode status = UA_STATUSCODE_GOOD;
    UA_UInt32 id = 0;
    encode_request(pending.request,
                   [&](void* request, const UA_DataType& type, const UA_DataType& response_type) {
                       status = __UA_Client_AsyncService(client_, request, &type, on_response,
                                                         &response_type, this, &id);
                   });
    if (status == UA_STATUSCODE_GOOD) {
        pending_.emplace(id, std::move(pending));
    } else if (transport_.fd() >= 0 && !transport_.closing()) {
        loss_ = Loss{"cannot send a request: " + status_code(status).name};
    }
}

void Client::on_response(UA_Client* /*client*/, void* self, uint32_t id, void* response) noexcept {
    Client& client = *static_cast<Client*>(self);
    auto found = client.pending_.extract(id);
    // The library also calls it for each request that a closed channel leaves unanswered.
    if (!found || client.transport_.closing()) return;
    Reply reply = decode_response(found.mapped().request, response);
    client.complete(std::move(found.mapped()), std::move(reply));
}

void Client::complete(Pending pending, Reply reply) {
    if (Read* read = std::get_if<Read>(&pending.request)) {
        // Many servers do not declare their limit.
        if ((reply.status.too_large() || reply.status.answer_too_large()) &&
            read->items.size() > 1) {
            pending.part_max = read->items.size() / 2;
            pending.by_values = reply.status.answer_too_large();
            return parts_.push_back(std::move(pending));
        }
        if (!reply.status.bad()) {
            // One value that is too large says nothing about the limit, and its part will fail.
            const bool large = pending.values.size() + read->items.size() + pending.rest.size() >
                               RequestLimit::kFewItems;
            if (large && (!pending.by_values || pending.rest.empty()))
                limit_.lower(pending.part_max);
            limit_.on_answered(read->items.size());
            std::ranges::move(reply.values, std::back_inserter(pending.values));
            read->items.clear();
            if (!pending.rest.empty()) return parts_.push_back(std::move(pending));
            reply.values = std::move(pending.values);
        }
    }
    reply.ticket = pending.ticket;
    replies_.push_back(std::move(reply));
}

}  // namespace quorate::broker::connector::opcua
