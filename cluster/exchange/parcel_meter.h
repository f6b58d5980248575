// How large a parcel has grown, for whoever lets it leave before no link takes it.
//
// Pure. Thread, Owner: those of the parcel. Errors: none.
#pragma once

#include <array>
#include <cstddef>

#include "cluster/exchange/traffic.h"

namespace quorate::cluster {

class ParcelMeter {
  public:
    // Bytes that the parcel takes when it is encoded, or somewhat more. Looks at what was added
    // since the last call alone; nothing may have been taken out.
    [[nodiscard]] std::size_t measure(const WorkerParcel& parcel);
    [[nodiscard]] std::size_t measure(const LoopParcel& parcel);

  private:
    static constexpr std::size_t kSectionsMax = 32;

    template <typename Parcel>
    std::size_t add(const Parcel& parcel);

    std::array<std::size_t, kSectionsMax> seen_{};  // items, by section,
    std::size_t items_ = 0;                         // and the bytes of all of them
};

}  // namespace quorate::cluster
