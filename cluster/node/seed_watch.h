// Polls the seeds of a cluster's sole member for another cluster to which that member must yield.
//
// Thread: the main thread calls look() and start(); start() creates the thread `seed-watch`.
// Owner: ClusterNodes; it stops the links first, or the destructor waits for the seeds' answers.
// Errors: none; a silent seed is ignored. Spec: docs/membership.md.
#pragma once

#include <atomic>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "cluster/control/bootstrap.h"
#include "cluster/link/link.h"
#include "cluster/node/precedence.h"
#include "proto/base/periodic_thread.h"

namespace quorate::cluster {

inline constexpr link::QuestionKind kPrecedenceQuestion{8};

class SeedWatch {
  public:
    struct Rival {
        std::string address;
        Precedence precedence;
        std::string what;       // a description for the operator
        bool outranks = false;  // false: the rival ought to yield, but is serving
    };

    // `own` returns this node's stake, and whether it serves.
    SeedWatch(link::LinkHost& links, BootstrapOptions options, BootstrapRecord self,
              std::function<Precedence()> own)
        : links_(links),
          options_(std::move(options)),
          self_(std::move(self)),
          own_(std::move(own)) {}

    // Asks every seed once, and returns the highest rival. With `patient`, it waits for slow DNS.
    [[nodiscard]] std::optional<Rival> look(bool patient);
    // Whether a look has found that every seed is another name of this node. Thread: any.
    [[nodiscard]] bool only_self() const { return only_self_.load(); }
    // Repeats look() until this node's stake is Settled, or until a rival outranks this node or
    // fails to yield. In the last two cases it calls `found`.
    void start(std::function<void(const Rival&)> found);

  private:
    using Answers = std::map<std::string, Result<std::string>>;  // by address

    using Addresses = std::map<std::string, std::vector<std::string>>;  // by seed

    [[nodiscard]] Addresses resolve(bool patient) const;
    [[nodiscard]] bool all_name_self(const Addresses& seeds,
                                     const std::set<std::string>& own) const;
    [[nodiscard]] Answers ask(const std::set<std::string>& addresses, link::QuestionKind kind,
                              const std::string& bytes) const;

    link::LinkHost& links_;
    const BootstrapOptions options_;
    const BootstrapRecord self_;
    const std::function<Precedence()> own_;
    std::atomic<bool> only_self_{false};
    PeriodicThread thread_{"seed-watch"};
};

}  // namespace quorate::cluster
