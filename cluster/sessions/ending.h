// Why a message leaves a queue or an outbox. Whatever removes one asks for this, and only
// DropCounts::drop() makes one for a message that goes nowhere.
//
// Pure. Thread: any; a value. Spec: G1.
#pragma once

namespace quorate::cluster {

class Ending {
  public:
    // Its receiver has settled it.
    [[nodiscard]] static constexpr Ending delivered() { return Ending(); }
    // Another queue, an outbox or a dead letter accounts for it from now on.
    [[nodiscard]] static constexpr Ending moved() { return Ending(); }

  private:
    friend class DropCounts;
    explicit constexpr Ending() = default;
};

}  // namespace quorate::cluster
