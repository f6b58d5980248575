#include "proto/base/payload_pool.h"

#include <algorithm>
#include <utility>

#include "proto/base/hash.h"

namespace quorate {
namespace {

// Most payloads have one receiver, and their ends tell them apart. Only a payload whose ends are
// those of another block is hashed whole.
uint64_t hash_of_ends(std::string_view bytes) {
    constexpr std::size_t kEndBytes = 128;
    const std::size_t end = std::min(bytes.size(), kEndBytes);
    return hash64(bytes.substr(0, end)) + 3 * hash64(bytes.substr(bytes.size() - end)) +
           bytes.size();
}

}  // namespace

const SharedBytes* PayloadPool::by_address(std::string_view bytes) const {
    const auto found = blocks_.find(bytes.data());
    const bool whole = found != blocks_.end() && found->second.bytes.size() == bytes.size();
    return whole ? &found->second.bytes : nullptr;
}

const SharedBytes* PayloadPool::by_content(std::string_view bytes, uint64_t hash) const {
    const auto found = hashes_.find(hash);
    if (found == hashes_.end()) return nullptr;
    const SharedBytes& block = blocks_.at(found->second).bytes;
    return block.text() == bytes ? &block : nullptr;
}

bool PayloadPool::holds(std::string_view bytes, const SharedBytes* owner) const {
    if (owner != nullptr && aliases_.contains(bytes.data())) return true;
    if (by_address(bytes) != nullptr) return true;
    const uint64_t ends = hash_of_ends(bytes);
    return hashes_.contains(ends) &&
           (by_content(bytes, ends) != nullptr || by_content(bytes, hash64(bytes)) != nullptr);
}

SharedBytes PayloadPool::block_of(std::string_view bytes) const {
    for (const SharedBytes& source : sources_) {
        if (source.consists_of(as_bytes(bytes))) return source.part(as_bytes(bytes));
    }
    return SharedBytes(as_bytes(bytes));
}

const SharedBytes& PayloadPool::share(std::string_view bytes) {
    if (const SharedBytes* own = by_address(bytes)) return *own;
    uint64_t hash = hash_of_ends(bytes);
    if (hashes_.contains(hash)) {
        if (const SharedBytes* equal = by_content(bytes, hash)) return *equal;
        hash = hash64(bytes);
        if (const SharedBytes* equal = by_content(bytes, hash)) return *equal;
    }
    // Never a source itself: two pools that held the same block would each wait for the other.
    // Blocks are found by their address, so only one may begin there.
    SharedBytes own =
        blocks_.contains(bytes.data()) ? SharedBytes(as_bytes(bytes)) : block_of(bytes);
    const char* const address = own.text().data();
    hashes_[hash] = address;
    bytes_ += bytes.size();
    added_ += bytes.size();
    return blocks_.emplace(address, Block{std::move(own), hash}).first->second.bytes;
}

const SharedBytes& PayloadPool::share(std::string_view bytes, const SharedBytes& owner) {
    Alias& alias = aliases_[bytes.data()];
    if (alias.block == nullptr || alias.block->size() != bytes.size()) {
        const Sources source(*this, {&owner, 1});
        alias = {owner, &share(bytes)};
    }
    return *alias.block;
}

void PayloadPool::sweep_if_due() {
    constexpr std::size_t kBlocksPerCall = 16;
    if (!aliases_.empty()) aliases_.clear();
    if (++calls_ * kBlocksPerCall >= blocks_.size() || added_ >= bytes_ / 4) sweep();
}

void PayloadPool::sweep() {
    aliases_.clear();
    added_ = 0;
    calls_ = 0;
    std::erase_if(blocks_, [this](const auto& entry) {
        const Block& block = entry.second;
        if (!block.bytes.sole_holder()) return false;
        const auto named = hashes_.find(block.hash);
        if (named != hashes_.end() && named->second == entry.first) hashes_.erase(named);
        bytes_ -= block.bytes.size();
        return true;
    });
}

}  // namespace quorate
