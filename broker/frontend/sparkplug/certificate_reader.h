// Lends a connection the certificate of a birth that came on an earlier connection, as after each
// reconnect of a bridge. The first message that needs the certificate waits for it. It is read
// again in the background, because the first read may have overtaken a newer certificate.
//
// Thread: the event loop's. Owner: the SparkplugHandler. Errors: after a timeout, the message goes
// on without a birth. Bounded: one query per waiting connection, plus kUnawaitedQueriesMax.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "broker/frontend/loop_context.h"
#include "broker/frontend/sparkplug/birth_cache.h"

namespace quorate::broker {

class CertificateReader {
  public:
    // The tokens of other queries for retained messages count from 1.
    static constexpr uint64_t kFirstToken = uint64_t{1} << 62U;

    CertificateReader(LoopContext& loop, BirthCache& births) : loop_(loop), births_(births) {}

    // Returns true if this NDATA or DDATA has to wait until work() returns true.
    [[nodiscard]] bool awaits(const Client& client, const sparkplug::Topic& topic,
                              std::string_view payload);
    void on_page(const cluster::RetainedPage& page);
    // Sends queries, and gives up on old ones. Returns true if a waiting message may go on.
    [[nodiscard]] bool work();
    [[nodiscard]] bool idle() const { return queries_.empty() && !released_; }

  private:
    struct Query {
        ClientKey who;
        std::string birth_topic;
        ShardId shard;
        LoopTime deadline{0};
        LoopTime ask_at{0};  // 0: it has not been sent yet
    };

    [[nodiscard]] bool begin(const Client& client, const sparkplug::Topic& topic,
                             BirthCache::Loan* loan);
    // `certificate` is null if no answer came.
    void finish(uint64_t token, const Query& query, const std::string_view* certificate);
    void ask(uint64_t token, Query& query);

    LoopContext& loop_;
    BirthCache& births_;
    std::map<uint64_t, Query> queries_;  // by token
    // No message waits for a shard that left a query unanswered, until this time or its next reply.
    std::map<ShardId, LoopTime> silent_until_;
    uint64_t next_token_ = kFirstToken;
    bool released_ = false;
};

}  // namespace quorate::broker
