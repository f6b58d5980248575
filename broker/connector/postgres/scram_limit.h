// Bounds the SCRAM iterations that a server can demand of libpq. The library computes them in one
// call that nothing interrupts, and the count may arrive inside TLS.
//
// Thread: it applies to the one that has made it, while it exists.
#pragma once

#include <cstdint>

namespace quorate::broker::connector::postgres {

class ScramLimit {
  public:
    // As in librdkafka. PostgreSQL's default is 4,096.
    static constexpr uint32_t kIterationsMax = 1'000'000;

    ScramLimit();
    ~ScramLimit();
    ScramLimit(const ScramLimit&) = delete;
    ScramLimit& operator=(const ScramLimit&) = delete;

    // Counts one HMAC. False: it is one too many.
    [[nodiscard]] bool take() {
        ++hmacs_;
        return !exceeded();
    }
    [[nodiscard]] bool exceeded() const { return hmacs_ > kIterationsMax + kOtherHmacs; }

  private:
    static constexpr uint32_t kOtherHmacs = 1'000;  // of the proofs and of TLS

    uint32_t hmacs_ = 0;
};

}  // namespace quorate::broker::connector::postgres
