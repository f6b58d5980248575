// `AffectedClients`: the clients that a change of rights can concern, by the hashes of their user
// names, client IDs and tenants. It may stand for more clients than it must, never for fewer.
//
// Pure. Thread: any. Errors: none. Bounded: beyond kKeysMax keys it stands for all. Spec: G9.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "proto/base/hash.h"

namespace quorate::broker {

class AffectedClients {
  public:
    enum class By : uint8_t { User, ClientId, Tenant };
    static constexpr std::size_t kKeysMax = 1024;

    [[nodiscard]] static AffectedClients everybody() {
        AffectedClients out;
        out.add_everybody();
        return out;
    }
    // A client ID is in its stored form.
    [[nodiscard]] static uint64_t key_of(By by, std::string_view name) {
        return hash64(name, static_cast<uint64_t>(by));
    }

    void add(By by, std::string_view name) {
        if (keys_.size() == kKeysMax) add_everybody();
        if (!all_) keys_.push_back(key_of(by, name));
    }
    void add_everybody() {
        all_ = true;
        keys_.clear();
    }

    [[nodiscard]] bool all() const { return all_; }
    [[nodiscard]] bool none() const { return !all_ && keys_.empty(); }
    [[nodiscard]] const std::vector<uint64_t>& keys() const { return keys_; }

  private:
    std::vector<uint64_t> keys_;
    bool all_ = false;
};

}  // namespace quorate::broker
