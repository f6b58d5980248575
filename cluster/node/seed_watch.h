// Finds the cluster among the seeds of a sole member to which that member has to yield.
//
// Thread: look() and start() on the main thread, then one of its own. Owner: ClusterNodes.
// Errors: none; a seed that does not answer counts for nothing. Spec: docs/membership.md.
#pragma once

#include <condition_variable>
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "cluster/control/bootstrap.h"
#include "cluster/link/link.h"
#include "cluster/node/precedence.h"

namespace quorate::cluster {

inline constexpr link::QuestionKind kPrecedenceQuestion{8};

class SeedWatch {
  public:
    struct Rival {
        std::string address;
        Precedence precedence;
        std::string what;       // for the operator
        bool outranks = false;  // otherwise it serves, and ought to yield
    };

    // `own` tells the stake, and whether this node serves.
    SeedWatch(link::LinkHost& links, BootstrapOptions options, BootstrapRecord self,
              std::function<Precedence()> own)
        : links_(links),
          options_(std::move(options)),
          self_(std::move(self)),
          own_(std::move(own)) {}
    // Stop the links first, or this waits for the seeds.
    ~SeedWatch();
    SeedWatch(const SeedWatch&) = delete;
    SeedWatch& operator=(const SeedWatch&) = delete;

    // Asks every seed once. `patient`: it also waits for slow DNS.
    [[nodiscard]] std::optional<Rival> look(bool patient) const;
    // Repeats that until the cluster is settled, or a rival outranks it or fails to yield.
    void start(std::function<void(const Rival&)> found);

  private:
    using Answers = std::map<std::string, Result<std::string>>;  // by address

    [[nodiscard]] std::set<std::string> addresses(bool patient) const;
    [[nodiscard]] Answers ask(const std::set<std::string>& addresses, link::QuestionKind kind,
                              const std::string& bytes) const;
    // False: it is being destroyed.
    [[nodiscard]] bool pause();

    link::LinkHost& links_;
    const BootstrapOptions options_;
    const BootstrapRecord self_;
    const std::function<Precedence()> own_;
    std::mutex mutex_;
    std::condition_variable changed_;
    bool stopped_ = false;
    std::thread thread_;
};

}  // namespace quorate::cluster
