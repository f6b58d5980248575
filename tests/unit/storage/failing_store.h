// A state store whose reads fail on demand. A get, and each step of a cursor, is one read.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "storage/state_store.h"

namespace quorate::test {

// Thread: one. Owner: the test; `inner` outlives it.
class FailingStore final : public storage::StateStore {
  public:
    explicit FailingStore(storage::StateStore& inner) : inner_(inner) {}

    // So many reads succeed, and all later ones fail.
    void fail_after(uint64_t reads) { left_ = reads; }
    void heal() { left_ = UINT64_MAX; }
    [[nodiscard]] uint64_t failures() const { return failures_; }

    Status write(const storage::StateBatch& batch) override { return inner_.write(batch); }
    Status flush() override { return inner_.flush(); }
    [[nodiscard]] uint64_t approximate_bytes() const override { return inner_.approximate_bytes(); }
    Result<bool> get(std::string_view key, std::string& value) const override {
        if (const Status read = step(); !read.ok()) return read.error();
        return inner_.get(key, value);
    }
    [[nodiscard]] std::unique_ptr<storage::StateCursor> cursor(std::string_view from,
                                                               std::string_view to) const override {
        return std::make_unique<Cursor>(*this, inner_.cursor(from, to));
    }

  private:
    class Cursor final : public storage::StateCursor {
      public:
        Cursor(const FailingStore& store, std::unique_ptr<storage::StateCursor> inner)
            : store_(store), inner_(std::move(inner)), status_(store.step()) {}

        [[nodiscard]] bool valid() const override { return status_.ok() && inner_->valid(); }
        [[nodiscard]] std::string_view key() const override { return inner_->key(); }
        [[nodiscard]] std::string_view value() const override { return inner_->value(); }
        void next() override {
            if (status_.ok()) status_ = store_.step();
            inner_->next();
        }
        void seek(std::string_view key) override {
            if (status_.ok()) status_ = store_.step();
            inner_->seek(key);
        }
        [[nodiscard]] Status status() const override {
            return status_.ok() ? inner_->status() : status_;
        }

      private:
        const FailingStore& store_;
        std::unique_ptr<storage::StateCursor> inner_;
        Status status_;
    };

    Status step() const {
        if (left_ > 0) {
            --left_;
            return {};
        }
        ++failures_;
        return Error{ErrorCode::Io, "Input/output error"};
    }

    storage::StateStore& inner_;
    mutable uint64_t left_ = UINT64_MAX;
    mutable uint64_t failures_ = 0;
};

}  // namespace quorate::test
