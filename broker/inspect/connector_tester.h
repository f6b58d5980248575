// Runs `connector test` on this node. A test waits for a far side, so it has threads of its own and
// holds up no other question.
//
// Thread: any. Owner: the inspector. Errors: Unavailable beyond kTestsMax or after stop().
// Bounded: kTestsMax at a time; each is answered within kWithin.
#pragma once

#include <chrono>
#include <cstddef>
#include <future>
#include <list>
#include <mutex>
#include <string>

#include "broker/connector/api/interrupt.h"
#include "broker/connector/api/secrets.h"
#include "cluster/runtime/node_request.h"

namespace quorate::v1 {
class ConnectorTestReply;
}

namespace quorate::broker {

class ConnectorTester {
  public:
    static constexpr std::size_t kTestsMax = 8;
    // A question between nodes is given up after 5 s.
    static constexpr std::chrono::seconds kWithin{4};

    // `secrets` outlives it.
    explicit ConnectorTester(const connector::Secrets& secrets) : secrets_(secrets) {}
    ~ConnectorTester() { stop(); }
    ConnectorTester(const ConnectorTester&) = delete;
    ConnectorTester& operator=(const ConnectorTester&) = delete;

    // `text` defines one connector. `reply` gets a v1::ConnectorTestReply.
    void start(std::string text, NodeId self,
               const cluster::ReplyTo<v1::ConnectorTestReply>& reply);
    // Interrupts the tests and waits for them.
    void stop();

  private:
    struct Job {
        connector::Interrupt interrupt;
        std::future<void> done;  // last: its destructor waits for the thread
    };

    void run(const std::string& text, NodeId self, connector::Interrupt& interrupt,
             const cluster::ReplyTo<v1::ConnectorTestReply>& reply) const;

    const connector::Secrets& secrets_;
    std::mutex mutex_;
    std::list<Job> jobs_;
    bool stopped_ = false;
};

}  // namespace quorate::broker
