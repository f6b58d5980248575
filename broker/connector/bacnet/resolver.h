// The addresses of host names. Each lookup has its own thread, so a slow one delays no other.
//
// Thread: one; no call blocks.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "broker/connector/bacnet/values.h"

namespace quorate::broker::connector::bacnet {

class Resolver {
  public:
    Resolver() = default;
    ~Resolver();
    Resolver(const Resolver&) = delete;
    Resolver& operator=(const Resolver&) = delete;

    // None: the first lookup has not ended. An old result is returned while it is looked up again,
    // and an address outlasts a lookup that fails.
    [[nodiscard]] std::optional<Result<uint32_t>> address_of(Milliseconds now,
                                                             const std::string& host);

  private:
    struct Lookup;
    struct Name {
        std::optional<Result<uint32_t>> address;
        std::shared_ptr<Lookup> lookup;
        Milliseconds renew_at{0};
    };

    std::map<std::string, Name> names_;
};

}  // namespace quorate::broker::connector::bacnet
