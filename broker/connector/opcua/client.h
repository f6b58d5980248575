// One secure channel of open62541, with or without a session. No call blocks: the library's event
// loop never runs, and it neither reconnects, nor follows an advertised URL, nor times requests
// out. It renews the channel's token when a request is sent.
//
// Thread: one. Bounded: LibraryMemory and kUnansweredMax.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "broker/connector/opcua/certificates.h"
#include "broker/connector/opcua/endpoint_choice.h"
#include "broker/connector/opcua/transport.h"

struct UA_Client;

namespace quorate::broker::connector::opcua {

struct Login {
    SecuritySettings security;
    Identity identity;
    EndpointChoice endpoint;  // with one certificate, which the caller has verified
    std::string user;
    std::string password;
};

class Client final : public Services {
  public:
    // The session ends beyond it, since neither side can forget a request.
    static constexpr std::size_t kUnansweredMax = 1024;

    // How far the handshake has come.
    enum class Stage : uint8_t { Hello, OpeningChannel, ChannelOpen, Activating, Active };

    // `limit` outlives it.
    explicit Client(RequestLimit& limit);
    ~Client() override;
    Client(const Client&) = delete;
    Client& operator=(const Client&) = delete;

    // Once. Without `login` it opens only a channel, which has no security.
    [[nodiscard]] Status configure(const std::string& url, const Login* login);
    // After a loss, it takes up the same session again.
    void start(UniqueFd socket);
    void serve();
    void abort();
    // Ends the channel, but not the session.
    void close_channel();

    uint64_t send(Request request) override;
    [[nodiscard]] bool can_send() const override;
    [[nodiscard]] const ServerFacts& facts() const override { return facts_; }
    [[nodiscard]] RequestLimit& limit() override { return limit_; }
    void set_facts(ServerFacts facts) { facts_ = std::move(facts); }
    [[nodiscard]] std::vector<Reply> take() { return std::exchange(replies_, {}); }

    [[nodiscard]] const Transport& transport() const { return transport_; }
    // False also after the server has said that it is gone.
    [[nodiscard]] bool has_session() const;
    [[nodiscard]] Stage stage() const { return stage_; }
    // Replies that came before it can still be taken.
    [[nodiscard]] const std::optional<Loss>& loss() const { return loss_; }

  private:
    // A read that exceeds the server's limit is sent in parts, one after the other.
    struct Pending {
        uint64_t ticket = 0;
        Request request;
        std::vector<ReadItem> rest{};
        std::vector<DataValue> values{};
        std::size_t part_max = kOperationsMax;
        bool by_values = false;  // it was lowered for the size of an answer
    };

    struct SignatureHook;

    static void on_response(UA_Client* client, void* self, uint32_t id, void* response) noexcept;
    static void on_session(UA_Client* client, void* self, uint32_t id, void* response) noexcept;
    void serve_transport();
    void request_session();
    void submit(Pending pending);
    void complete(Pending pending, Reply reply);
    void note_progress();
    void note_loss();

    RequestLimit& limit_;
    MessageGuard guard_;
    std::unique_ptr<SignatureHook> hook_;  // null: the channel has no security
    Transport transport_;
    UA_Client* client_ = nullptr;
    Stage stage_ = Stage::Hello;
    bool needs_session_ = false;  // it has not asked for it yet
    std::string nonce_;           // of that request
    ServerFacts facts_;
    uint64_t last_ticket_ = 0;
    std::map<uint32_t, Pending> pending_;  // by the library's request ID
    std::vector<Pending> parts_;           // to be submitted outside its callback
    std::vector<Reply> replies_;
    std::optional<Loss> loss_;
};

}  // namespace quorate::broker::connector::opcua
