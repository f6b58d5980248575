// Opens and closes sessions with the server of a definition. Each attempt reads the files again,
// asks for the endpoints, verifies the server, and dials `url` a second time for the session.
//
// Thread: one; not a loop. Errors: say which side has refused.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "broker/connector/api/dialer.h"
#include "broker/connector/opcua/client.h"

namespace quorate::broker::connector::opcua {

class Connection {
  public:
    // Like Interrupt::wait(), but it may return early.
    using Wait = std::function<void(int fd, short events, Milliseconds limit)>;

    // All outlive it. No wait goes beyond the steady time `end_by`.
    Connection(const ServerSettings& settings, const Secrets& secrets, const Interrupt& interrupt,
               Wait wait = {}, Milliseconds end_by = kNever);
    ~Connection() { close(); }
    Connection(const Connection&) = delete;
    Connection& operator=(const Connection&) = delete;

    [[nodiscard]] Status open();
    // Takes the session up on a new channel. False: there is none, or the server has refused it.
    // An error: the server was not reached, and may still have it.
    [[nodiscard]] Result<bool> resume();
    // Frees the server's session, within half a second, also after the interrupt. Until then, a
    // session that needs a new channel for it has the time-out.
    void close();

    // Null unless it is open, or was lost and is not closed yet.
    [[nodiscard]] Client* client() { return client_ ? &*client_ : nullptr; }
    // Waits for the server until the steady time `until`, and serves the client.
    void serve(Milliseconds until);
    // Waits for the reply, and drops all others. A bad status of the whole request is an error.
    [[nodiscard]] Result<Reply> call(Request request);
    [[nodiscard]] bool stopped() const;
    // The server's certificate as PEM, if the last open() has failed for lack of it.
    [[nodiscard]] const std::string& untrusted() const { return untrusted_; }

  private:
    [[nodiscard]] Milliseconds deadline() const;
    void wait_for(int fd, short events, Milliseconds until);
    [[nodiscard]] Result<UniqueFd> dial(const addrinfo& peer);
    [[nodiscard]] Result<UniqueFd> dial_any();
    [[nodiscard]] Status handshake(UniqueFd socket, const Login* login);
    // False: the time ran out before the goal or a loss.
    [[nodiscard]] bool await_stage(Client::Stage goal);
    [[nodiscard]] Result<std::vector<Endpoint>> discover();
    [[nodiscard]] Result<Login> read_login() const;
    [[nodiscard]] Status complete_login(Login& login, const std::vector<Endpoint>& endpoints);
    [[nodiscard]] Status open_session();
    [[nodiscard]] Status read_facts();
    void end_session();

    const ServerSettings& settings_;
    const Secrets& secrets_;
    const Interrupt& interrupt_;
    const Wait wait_;
    const Milliseconds end_by_;
    std::optional<Milliseconds> close_by_;  // while it closes
    AddressList addresses_;
    const addrinfo* peer_ = nullptr;  // the one that has answered
    RequestLimit limit_;
    std::optional<Client> client_;
    bool has_login_ = false;
    uint32_t broken_resumes_ = 0;  // in a row; some servers refuse without a status
    std::string untrusted_;
};

}  // namespace quorate::broker::connector::opcua
