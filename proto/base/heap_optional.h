// An optional value that takes one pointer while it is absent, for what few of many objects have.
//
// Thread, owner: of the object that holds it. Errors: none.
#pragma once

#include <memory>
#include <optional>

namespace quorate {

template <typename T>
class HeapOptional {
  public:
    HeapOptional& operator=(const T& value) {
        value_ = std::make_unique<T>(value);
        return *this;
    }
    HeapOptional& operator=(const std::optional<T>& value) {
        value_ = value ? std::make_unique<T>(*value) : nullptr;
        return *this;
    }
    void reset() { value_.reset(); }

    [[nodiscard]] bool has_value() const { return value_ != nullptr; }
    explicit operator bool() const { return has_value(); }
    [[nodiscard]] T value_or(const T& other) const { return has_value() ? *value_ : other; }
    // Requires: has_value().
    T* operator->() { return value_.get(); }
    const T* operator->() const { return value_.get(); }

  private:
    std::unique_ptr<T> value_;
};

}  // namespace quorate
