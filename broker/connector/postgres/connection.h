// A libpq connection in non-blocking mode. Each exchange has a time limit, a limit on what the
// server may send, and ends at the interrupt.
//
// Thread: one. Errors: Unavailable. After one without an SQLSTATE the connection is closed.
#pragma once

#include <chrono>
#include <cstddef>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "broker/connector/api/interrupt.h"
#include "broker/connector/postgres/dsn.h"
#include "broker/connector/postgres/failure.h"
#include "broker/connector/postgres/socket_relay.h"
#include "proto/base/result.h"

struct pg_conn;
struct pg_result;

namespace quorate::broker::connector::postgres {

// In text form; NULL is empty.
using Rows = std::vector<std::vector<std::string>>;

class Connection {
  public:
    // `timeout`: of one exchange.
    Connection(const Interrupt& interrupt, std::chrono::milliseconds timeout)
        : interrupt_(interrupt), timeout_(timeout) {}

    // Tries the servers in turn.
    [[nodiscard]] Status open(const Dsn& dsn);
    // The server rolls back what is open.
    void close();

    // The rows of the last statement that returns any, which must have `width` columns. With
    // parameters, `sql` is a single statement.
    [[nodiscard]] Result<Rows> query(const std::string& sql, std::size_t width,
                                     std::span<const std::string> parameters = {});
    // Runs `sql` up to its COPY FROM STDIN, and returns the rows before that.
    [[nodiscard]] Result<Rows> begin_copy(const std::string& sql);
    // Sends the data, and succeeds if the rest of that `sql` ends with the command `last`.
    [[nodiscard]] Status finish_copy(std::string_view data, std::string_view last);
    // In one round trip: `statement` for each row of the COPY data, with its fields as parameters,
    // and then the commands `closing`. Requires: a transaction is open, which they end.
    [[nodiscard]] Status execute_each(const std::string& statement, std::string_view data,
                                      std::span<const std::string> closing);

    // Of the last exchange, if it failed.
    [[nodiscard]] const Failure& failure() const { return failure_; }
    [[nodiscard]] std::string server_version() const;

  private:
    struct Close {
        void operator()(pg_conn* handle) const;
    };
    struct Reply {
        Rows rows;
        std::string refusal;  // the server's error
        bool awaits_copy = false;
        std::string command;  // the tag of the last result, if that has no rows
    };

    [[nodiscard]] Status open_server(const Dsn::Server& server);
    [[nodiscard]] Status handshake(const Dsn::Server& server);
    void begin_exchange(std::chrono::milliseconds limit, std::size_t sent_bytes);
    [[nodiscard]] Result<Reply> exchange(const std::string& sql,
                                         std::span<const std::string> parameters);
    [[nodiscard]] Result<Reply> read_reply();
    [[nodiscard]] Status send_each(std::string_view data);
    [[nodiscard]] Status read_ending(std::string_view last);
    [[nodiscard]] bool take_result(pg_result* result, Reply& reply);
    [[nodiscard]] Status flush();
    [[nodiscard]] Status receive(short events);
    [[nodiscard]] Status await(short events);
    [[nodiscard]] Status await_socket(int fd, short events);
    // Both close the connection.
    [[nodiscard]] Error fail(std::string cause);
    [[nodiscard]] Error fail_as_libpq_says();

    const Interrupt& interrupt_;
    const std::chrono::milliseconds timeout_;
    std::unique_ptr<SocketRelay> relay_;  // outlives the handle, which writes as it closes
    std::unique_ptr<pg_conn, Close> handle_;
    Dsn dsn_;
    Failure failure_;
    std::size_t completed_ = 0;  // commands of this exchange
    std::chrono::steady_clock::time_point deadline_;
    std::size_t received_ = 0;  // bytes of this exchange
    std::size_t received_max_ = 0;
};

}  // namespace quorate::broker::connector::postgres
