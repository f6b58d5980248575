#include "broker/connector/postgres/connection.h"

#include <algorithm>
#include <array>
#include <utility>

#include <libpq-fe.h>
#include <netdb.h>
#include <poll.h>
#include <sys/socket.h>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "broker/connector/api/dialer.h"
#include "broker/connector/postgres/copy_row.h"
#include "broker/connector/postgres/scram_limit.h"
#include "proto/base/number.h"

namespace quorate::broker::connector::postgres {
namespace {

// Of each address, so that a dead one does not keep the next waiting.
constexpr std::chrono::milliseconds kHandshakeTimeMax{5000};
constexpr int kAddressesMax = 8;  // of each host
// The server parses one piece while the next is sent.
constexpr std::size_t kPieceBytes = std::size_t{64} << 10U;
constexpr const char* kUnexpectedReply = "the server sent an unexpected reply";

std::string_view error_field(const PGresult* result, int field, std::size_t bytes_max) {
    const char* text = PQresultErrorField(result, field);
    return std::string_view(text == nullptr ? "" : text).substr(0, bytes_max);
}

// Reads `COPY TABLE, line N, column NAME: "VALUE"`, or the same of a parameter. Anywhere but at the
// start, these words may be part of a value.
void read_error_context(std::string_view context, Failure& failure) {
    constexpr std::string_view kLine = ", line ";
    failure.in_value = context.starts_with("unnamed portal parameter $");
    const std::size_t line = context.find(kLine);
    if (!context.starts_with("COPY ") || line >= context.find(": \"")) return;
    context.remove_prefix(line + kLine.size());
    const std::string_view digits = context.substr(0, context.find_first_not_of("0123456789"));
    const std::size_t number = parse_number<std::size_t>(digits).value_or(0);
    if (number == 0) return;
    failure.row = number - 1;
    failure.in_value = context.substr(digits.size()).starts_with(", column ");
}

Rows rows_of(const PGresult* result) {
    Rows rows;
    for (int row = 0; row < PQntuples(result); ++row) {
        std::vector<std::string>& values = rows.emplace_back();
        for (int column = 0; column < PQnfields(result); ++column)
            values.emplace_back(PQgetvalue(result, row, column));
    }
    return rows;
}

PGconn* start_connecting(const Dsn& dsn, const Dsn::Server& server) {
    std::vector<const char*> keys;
    std::vector<const char*> values;
    const auto set = [&](const char* key, const char* value) {
        keys.push_back(key);
        values.push_back(value);
    };
    // Defaults: of two values, libpq takes the later one.
    set("application_name", "quorate");
    set("target_session_attrs", "read-write");
    set("keepalives_idle", "30");
    set("gssencmode", "disable");       // Kerberos calls block
    set("passfile", "/dev/null/none");  // libpq warns about ~/.pgpass on stderr
    set("sslpassword", "-");            // or OpenSSL asks on the terminal
    for (const auto& [key, value] : dsn.options)
        set(key.c_str(), value.c_str());
    set("host", server.host.c_str());
    set("hostaddr", server.address.c_str());
    set("port", server.port.c_str());
    set("client_encoding", "UTF8");
    set(nullptr, nullptr);
    return PQconnectStartParams(keys.data(), values.data(), 0);
}

}  // namespace

void Connection::Close::operator()(pg_conn* handle) const {
    PQfinish(handle);
}

void Connection::close() {
    handle_.reset();
    relay_.reset();
}

Status Connection::open(const Dsn& dsn) {
    pem::Mirror mirror;
    dsn_ = dsn;
    dsn_.decode_files(mirror);
    std::string causes;
    for (const Dsn::Server& server : dsn.servers) {
        const Status status = open_server(server);
        if (status.ok()) return status;
        causes += causes.empty() ? "" : "; ";
        // A host that was read from a garbled string may be a part of the password.
        if (!dsn.garbled) causes += server.text() + ": ";
        causes += status.error().message;
        if (interrupt_.requested()) break;
    }
    return fail("cannot connect: " + causes);
}

Status Connection::open_server(const Dsn::Server& server) {
    if (!server.needs_lookup()) return handshake(server);
    // libpq's own lookup cannot be interrupted.
    const Result<AddressList> addresses = resolve(server.host, 0, interrupt_, timeout_);
    if (!addresses.ok()) return addresses.error();
    // An address that refuses the connection must not hide one that refuses the password.
    std::vector<std::string> causes;
    const addrinfo* each = addresses->get();
    for (int left = kAddressesMax; each != nullptr && left > 0; each = each->ai_next, --left) {
        const Status status = handshake({server.host, numeric_host(*each->ai_addr), server.port});
        if (status.ok() || interrupt_.requested()) return status;
        if (std::ranges::count(causes, status.error().message) == 0)
            causes.push_back(status.error().message);
    }
    return fail(fmt::format("{}", fmt::join(causes, ", and at another address: ")));
}

Status Connection::handshake(const Dsn::Server& server) {
    close();
    handle_.reset(start_connecting(dsn_, server));
    if (handle_ == nullptr) return fail("out of memory");
    PQsetNoticeReceiver(
        handle_.get(), [](void*, const PGresult*) {}, nullptr);
    if (PQstatus(handle_.get()) == CONNECTION_BAD) return fail_as_libpq_says();
    // A write that blocks would wait for the relay, which runs in this thread.
    if (PQsetnonblocking(handle_.get(), 1) != 0) return fail_as_libpq_says();
    begin_exchange(std::min(timeout_, kHandshakeTimeMax), 0);
    ScramLimit scram;  // NOLINT(misc-const-correctness): libpq counts in it
    PostgresPollingStatusType state = PGRES_POLLING_WRITING;
    while (state != PGRES_POLLING_OK) {
        if (state == PGRES_POLLING_FAILED) return fail_as_libpq_says();
        if (Status ready = await(state == PGRES_POLLING_READING ? POLLIN : POLLOUT); !ready.ok())
            return ready;
        state = PQconnectPoll(handle_.get());
        if (scram.exceeded())
            return fail(
                fmt::format("the server asks for more than {} SCRAM iterations; lower its "
                            "scram_iterations and set the password again",
                            ScramLimit::kIterationsMax));
    }
    return {};
}

std::string Connection::server_version() const {
    const int version = PQserverVersion(handle_.get());
    return fmt::format("{}.{}", version / 10'000, version % 10'000);
}

Result<Rows> Connection::query(const std::string& sql, std::size_t width,
                               std::span<const std::string> parameters) {
    Result<Reply> reply = exchange(sql, parameters);
    if (!reply.ok()) return reply.error();
    if (reply->awaits_copy || (!reply->rows.empty() && reply->rows[0].size() != width))
        return fail(kUnexpectedReply);
    return std::move(reply->rows);
}

Result<Rows> Connection::begin_copy(const std::string& sql) {
    Result<Reply> reply = exchange(sql, {});
    if (!reply.ok()) return reply.error();
    if (!reply->awaits_copy) return fail(kUnexpectedReply);
    return std::move(reply->rows);
}

Status Connection::finish_copy(std::string_view data, std::string_view last) {
    begin_exchange(timeout_, data.size());
    while (!data.empty()) {
        const std::size_t size = std::min(data.size(), kPieceBytes);
        if (PQputCopyData(handle_.get(), data.data(), static_cast<int>(size)) != 1)
            return fail_as_libpq_says();
        data.remove_prefix(size);
        if (data.empty()) break;
        if (Status sent = flush(); !sent.ok()) return sent;
    }
    if (PQputCopyEnd(handle_.get(), nullptr) != 1) return fail_as_libpq_says();
    return read_ending(last);
}

Status Connection::execute_each(const std::string& statement, std::string_view data,
                                std::span<const std::string> closing) {
    constexpr std::size_t kRowBytes = 32;  // of the messages that carry a row
    const auto rows = static_cast<std::size_t>(std::ranges::count(data, '\n'));
    begin_exchange(timeout_, data.size() + rows * kRowBytes);
    // Without a name, the statement also works through a pooler.
    if (PQenterPipelineMode(handle_.get()) != 1 ||
        PQsendPrepare(handle_.get(), "", statement.c_str(), 0, nullptr) != 1)
        return fail_as_libpq_says();
    if (Status sent = send_each(data); !sent.ok()) return sent;
    for (const std::string& command : closing) {
        if (PQsendQueryParams(handle_.get(), command.c_str(), 0, nullptr, nullptr, nullptr, nullptr,
                              0) != 1)
            return fail_as_libpq_says();
    }
    if (PQpipelineSync(handle_.get()) != 1) return fail_as_libpq_says();
    Status ended = read_ending(closing.back());
    // The first command has prepared the statement.
    failure_.row.reset();
    if (!ended.ok() && completed_ >= 1 && completed_ <= rows) failure_.row = completed_ - 1;
    return ended;
}

Status Connection::send_each(std::string_view data) {
    std::vector<const char*> values;
    std::size_t unflushed = 0;
    while (!data.empty()) {
        const std::string_view line = data.substr(0, data.find('\n') + 1);
        data.remove_prefix(line.size());
        const std::vector<std::optional<std::string>> fields = split_row(line);
        values.clear();
        for (const std::optional<std::string>& field : fields)
            values.push_back(field ? field->c_str() : nullptr);
        if (PQsendQueryPrepared(handle_.get(), "", static_cast<int>(values.size()), values.data(),
                                nullptr, nullptr, 0) != 1)
            return fail_as_libpq_says();
        unflushed += line.size();
        if (unflushed < kPieceBytes) continue;
        unflushed = 0;
        if (Status sent = flush(); !sent.ok()) return sent;
    }
    return {};
}

// The COMMIT of a transaction that has failed is answered with ROLLBACK.
Status Connection::read_ending(std::string_view last) {
    const Result<Reply> reply = read_reply();
    if (!reply.ok()) return reply.error();
    if (reply->command != last) return fail(kUnexpectedReply);
    return {};
}

void Connection::begin_exchange(std::chrono::milliseconds limit, std::size_t sent_bytes) {
    constexpr std::size_t kReplyBytesMax = std::size_t{1} << 20U;
    failure_ = {};
    completed_ = 0;
    deadline_ = std::chrono::steady_clock::now() + limit;
    received_ = 0;
    // An error may quote a value several times.
    received_max_ = kReplyBytesMax + 4 * sent_bytes;
}

Result<Connection::Reply> Connection::exchange(const std::string& sql,
                                               std::span<const std::string> parameters) {
    if (handle_ == nullptr) return fail("the connection is closed");
    // An error leaves its transaction open. The ROLLBACK shares this round trip.
    const bool aborted = PQtransactionStatus(handle_.get()) == PQTRANS_INERROR;
    if (aborted && !parameters.empty()) {
        if (Result<Reply> ended = exchange({}, {}); !ended.ok()) return ended;
    }
    begin_exchange(timeout_, 0);
    std::vector<const char*> values;
    values.reserve(parameters.size());
    for (const std::string& each : parameters)
        values.push_back(each.c_str());
    const int sent =
        values.empty()
            ? PQsendQuery(handle_.get(), (aborted ? "ROLLBACK; " + sql : sql).c_str())
            : PQsendQueryParams(handle_.get(), sql.c_str(), static_cast<int>(values.size()),
                                nullptr, values.data(), nullptr, nullptr, 0);
    if (sent != 1) return fail_as_libpq_says();
    return read_reply();
}

Result<Connection::Reply> Connection::read_reply() {
    if (const Status sent = flush(); !sent.ok()) return sent.error();
    Reply reply;
    // In a pipeline, a null result stands between two commands.
    bool more = false;
    while (!reply.awaits_copy) {
        while (PQisBusy(handle_.get()) == 1) {
            const Status received = receive(POLLIN);
            if (received.ok()) continue;
            // A server that ends the connection says why before it does.
            return reply.refusal.empty() ? received.error() : fail(reply.refusal);
        }
        const std::unique_ptr<PGresult, decltype(&PQclear)> result(PQgetResult(handle_.get()),
                                                                   PQclear);
        if (result == nullptr && std::exchange(more, false)) continue;
        if (result == nullptr) break;
        more = PQpipelineStatus(handle_.get()) != PQ_PIPELINE_OFF;
        if (PQresultStatus(result.get()) == PGRES_PIPELINE_SYNC) break;
        if (take_result(result.get(), reply)) continue;
        if (!reply.refusal.empty()) return fail(reply.refusal);
        if (PQresultStatus(result.get()) == PGRES_FATAL_ERROR) return fail_as_libpq_says();
        return fail(kUnexpectedReply);
    }
    if (PQpipelineStatus(handle_.get()) != PQ_PIPELINE_OFF &&
        (PQstatus(handle_.get()) != CONNECTION_OK || PQexitPipelineMode(handle_.get()) != 1))
        return fail(reply.refusal.empty() ? kUnexpectedReply : reply.refusal);
    // Nothing listens, but libpq would keep them for ever.
    while (PGnotify* notification = PQnotifies(handle_.get()))
        PQfreemem(notification);
    if (!reply.refusal.empty()) return Error{ErrorCode::Unavailable, std::move(reply.refusal)};
    return reply;
}

bool Connection::take_result(pg_result* result, Reply& reply) {
    constexpr std::size_t kFieldBytesMax = 200;
    reply.command.clear();
    switch (PQresultStatus(result)) {
        case PGRES_TUPLES_OK:
            reply.rows = rows_of(result);
            return true;
        case PGRES_COMMAND_OK:
            reply.command = PQcmdStatus(result);
            ++completed_;
            return true;
        case PGRES_PIPELINE_ABORTED:
            return true;
        case PGRES_COPY_IN:
            reply.awaits_copy = true;
            return true;
        case PGRES_FATAL_ERROR:
            break;
        default:
            return false;
    }
    failure_ = {std::string(error_field(result, PG_DIAG_SQLSTATE, 5)),
                std::string(error_field(result, PG_DIAG_SOURCE_FUNCTION, kFieldBytesMax)),
                std::string(error_field(result, PG_DIAG_SCHEMA_NAME, kFieldBytesMax)),
                std::string(error_field(result, PG_DIAG_TABLE_NAME, kFieldBytesMax))};
    if (failure_.sqlstate.empty()) return false;
    reply.refusal = fmt::format("{} (SQLSTATE {})",
                                error_field(result, PG_DIAG_MESSAGE_PRIMARY, kFieldBytesMax),
                                failure_.sqlstate);
    const std::string_view context = error_field(result, PG_DIAG_CONTEXT, kFieldBytesMax);
    if (!context.empty()) reply.refusal += fmt::format("; {}", context);
    read_error_context(context, failure_);
    return true;
}

Status Connection::flush() {
    while (true) {
        const int pending = PQflush(handle_.get());
        if (pending < 0) return fail_as_libpq_says();
        relay_->send();
        if (pending == 0) return {};
        // The server may not read before it has written.
        if (Status received = receive(POLLIN | POLLOUT); !received.ok()) return received;
    }
}

Status Connection::receive(short events) {
    if (Status ready = await(events); !ready.ok()) return ready;
    if (PQconsumeInput(handle_.get()) != 1) return fail_as_libpq_says();
    return {};
}

// Runs the relay until libpq's descriptor is ready.
Status Connection::await(short events) {
    const int fd = PQsocket(handle_.get());
    if (fd < 0) return fail_as_libpq_says();
    if (relay_ == nullptr || !relay_->serves(fd)) {
        // libpq needs the socket itself to connect, and reads nothing before it has waited.
        if (events == POLLOUT) return await_socket(fd, events);
        Result<std::unique_ptr<SocketRelay>> attached = SocketRelay::attach(fd);
        if (!attached.ok()) return fail(attached.error().message);
        relay_ = std::move(*attached);
    }
    while (true) {
        relay_->send();
        received_ += relay_->receive();
        if (received_ > received_max_) return fail("the server sent too much data");
        if (relay_->error() != 0) return fail(io_error(relay_->error()).message);
        if (interrupt_.wait(fd, events, {}) && std::chrono::steady_clock::now() < deadline_)
            return {};
        if (Status ready = await_socket(relay_->socket(), relay_->events()); !ready.ok())
            return ready;
    }
}

Status Connection::await_socket(int fd, short events) {
    const auto left =
        std::chrono::ceil<std::chrono::milliseconds>(deadline_ - std::chrono::steady_clock::now());
    if (left.count() > 0 && interrupt_.wait(fd, events, left)) return {};
    if (interrupt_.requested()) return fail("interrupted");
    Error late = fail("the server did not answer in time");
    failure_.timed_out = true;
    return late;
}

Error Connection::fail(std::string cause) {
    close();
    failure_ = {};
    return {ErrorCode::Unavailable, std::move(cause)};
}

Error Connection::fail_as_libpq_says() {
    const std::string cause = dsn_.redact(PQerrorMessage(handle_.get()));
    return fail(cause.empty() ? "the connection was lost" : cause);
}

}  // namespace quorate::broker::connector::postgres
