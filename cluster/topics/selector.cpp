#include "cluster/topics/selector.h"

#include <numeric>

#include "cluster/mutants.h"

namespace quorate::cluster {

namespace {

// Requires: 1 <= modulus <= 64.
uint64_t all_residues(uint32_t modulus) {
    return UINT64_MAX >> (64 - modulus);
}

}  // namespace

Selector::Selector(uint32_t modulus, uint64_t mask) {
    if (mask == all_residues(modulus)) return;
    modulus_ = static_cast<uint8_t>(modulus);
    for (uint8_t& byte : mask_) {
        byte = static_cast<uint8_t>(mask);
        mask >>= 8U;
    }
}

Selector Selector::of_partition(uint32_t partition, uint32_t partitions) {
    if (partitions > kModulusMax) return {};
    return {partitions, uint64_t{1} << partition};
}

uint64_t Selector::mask_for(uint32_t modulus) const {
    uint64_t mask = 0;
    for (uint32_t residue = 0; residue < modulus; ++residue) {
        if (takes(residue)) mask |= uint64_t{1} << residue;
    }
    return mask;
}

Selector Selector::united(const Selector& other) const {
    if (takes_all() || other.takes_all()) return {};
    const uint32_t modulus = mutated(RuleMutant::ModulusIgnored)
                                 ? modulus_
                                 : std::lcm(uint32_t{modulus_}, uint32_t{other.modulus_});
    if (modulus > kModulusMax) return {};
    return {modulus, mask_for(modulus) | other.mask_for(modulus)};
}

void Selector::write(RecordWriter& out) const {
    out.u8(modulus_);
    out.u64(mask_for(modulus_));
}

Selector Selector::read(RecordReader& in) {
    const uint32_t modulus = in.u8();
    const uint64_t mask = in.u64();
    if (modulus < 2 || modulus > kModulusMax || mask == 0 || mask >= all_residues(modulus)) {
        in.fail();
        return {};
    }
    return {modulus, mask};
}

}  // namespace quorate::cluster
