// An immutable string of the size of one pointer, for objects that exist by the million. The length
// stands in front of the text, and an empty one has no allocation. Moving keeps views valid.
//
// Thread, owner: of the object that holds it. Errors: none. Requires: less than 4 GiB of text.
#pragma once

#include <cstddef>
#include <cstdint>
#include <cstring>
#include <memory>
#include <string>
#include <string_view>

namespace quorate {

class CompactString {
  public:
    CompactString() = default;
    explicit CompactString(std::string_view text) {
        if (text.empty()) return;
        const auto length = static_cast<uint32_t>(text.size());
        bytes_ = std::make_unique_for_overwrite<char[]>(sizeof(length) + text.size());
        std::memcpy(bytes_.get(), &length, sizeof(length));
        std::memcpy(bytes_.get() + sizeof(length), text.data(), text.size());
    }
    CompactString& operator=(std::string_view text) {
        bytes_ = CompactString(text).bytes_;
        return *this;
    }

    [[nodiscard]] std::string_view view() const {
        if (empty()) return "";
        uint32_t length = 0;
        std::memcpy(&length, bytes_.get(), sizeof(length));
        return {bytes_.get() + sizeof(length), length};
    }
    // Implicit, so that it is read wherever a std::string is.
    operator std::string_view() const { return view(); }
    operator std::string() const { return std::string(view()); }

    [[nodiscard]] bool empty() const { return bytes_ == nullptr; }
    [[nodiscard]] std::size_t size() const { return view().size(); }
    [[nodiscard]] bool starts_with(std::string_view prefix) const {
        return view().starts_with(prefix);
    }
    bool operator==(std::string_view other) const { return view() == other; }

  private:
    std::unique_ptr<char[]> bytes_;
};

}  // namespace quorate
