#include "storage/damage/readable_state.h"

#include <algorithm>
#include <array>

#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "proto/base/unique_fd.h"
#include "storage/damage/judge.h"
#include "storage/keys.h"

namespace quorate::storage {
namespace {

constexpr std::string_view kAfterAllKeys = "\xff";  // no family has this number

}  // namespace

class ReadableState::Cursor final : public StateCursor {
  public:
    Cursor(const ReadableState& store, std::string_view from, std::string_view to)
        : store_(store), from_(from), to_(to.empty() ? kAfterAllKeys : to) {
        open_at(from_);
    }

    [[nodiscard]] bool valid() const override { return at_ != nullptr && at_->valid(); }
    [[nodiscard]] std::string_view key() const override { return at_->key(); }
    [[nodiscard]] std::string_view value() const override { return at_->value(); }
    void next() override {
        if (hole_ != store_.holes_.end() && key() == hole_->before) return open_at(hole_->end);
        at_->next();
    }
    void seek(std::string_view key) override {
        open_at(std::string(std::max<std::string_view>(key, from_)));
    }
    [[nodiscard]] Status status() const override {
        return at_ != nullptr ? at_->status() : Status();
    }

  private:
    void open_at(std::string key) {
        hole_ = std::ranges::upper_bound(store_.holes_, key, {}, &Hole::end);
        for (; hole_ != store_.holes_.end() && (key > hole_->before || hole_->before.empty());
             ++hole_)
            key = hole_->end;
        at_ = key < to_ ? store_.view_.cursor(key, to_) : nullptr;
    }

    const ReadableState& store_;
    const std::string from_;
    const std::string to_;
    std::vector<Hole>::const_iterator hole_;  // the next one
    std::unique_ptr<StateCursor> at_;
};

Status ReadableState::find_holes(StateBatch& recovered) {
    std::string before;
    for (std::string from; from < kAfterAllKeys;) {
        Status read = view_.scan(from, {}, [&before](std::string_view key, std::string_view) {
            before = key;
            return true;
        });
        if (read.ok() || !counts_as_damage(read.error(), true)) return read;
        from = end_of_hole(std::max(from, before + '\0'));
        recover(holes_.emplace_back(Hole{before, from}), recovered);
    }
    return {};
}

// A seek fails up to the last key of the damaged block, which this finds one byte at a time.
std::string ReadableState::end_of_hole(std::string inside) const {
    constexpr std::size_t kKeyBytesMax = 128;  // a longer prefix is skipped whole
    const auto readable = [this](const std::string& key) {
        return key >= kAfterAllKeys || view_.cursor(key, {})->status().ok();
    };
    const auto after = [](const std::string& prefix) {
        const std::string end = prefix_end(prefix);
        return end.empty() ? std::string(kAfterAllKeys) : end;
    };
    std::string prefix = inside;
    while (!readable(after(prefix)))
        prefix.pop_back();
    while (prefix.size() < kKeyBytesMax) {
        unsigned low = inside.size() > prefix.size() && inside.starts_with(prefix)
                           ? static_cast<unsigned char>(inside[prefix.size()])
                           : 0;
        for (unsigned high = UINT8_MAX; low < high;) {
            const unsigned middle = (low + high) / 2;
            if (readable(after(prefix + static_cast<char>(middle)))) {
                high = middle;
            } else {
                low = middle + 1;
            }
        }
        prefix.push_back(static_cast<char>(low));
        if (prefix > inside && readable(prefix)) return prefix;
    }
    return after(prefix);
}

// In a child process, because RocksDB may crash on a block that it does not verify.
void ReadableState::recover(const Hole& hole, StateBatch& recovered) const {
    constexpr unsigned kSecondsMax = 60;
    std::array<int, 2> ends{};
    if (::pipe(ends.data()) != 0) return;
    const UniqueFd from_child(ends[0]);
    const pid_t child = ::fork();
    if (child == 0) {
        ::prctl(PR_SET_DUMPABLE, 0);
        ::close(STDERR_FILENO);
        const std::string& prefix = view_.prefix();
        ::alarm(kSecondsMax);
        engine_.scan_unverified(prefix + hole.before, prefix + hole.end,
                                [&](std::string_view key, std::string_view value) {
                                    if (!key.starts_with(prefix)) return true;
                                    std::string record;
                                    RecordWriter out(record);
                                    out.text(key.substr(prefix.size()));
                                    out.text(value);
                                    return write_all(ends[1], record);
                                });
        ::_exit(0);
    }
    ::close(ends[1]);
    std::string records;
    std::array<char, 16384> part{};
    for (ssize_t size = 0; (size = ::read(from_child.get(), part.data(), part.size())) > 0;)
        records.append(part.data(), static_cast<std::size_t>(size));
    if (child > 0) ::waitpid(child, nullptr, 0);
    for (RecordReader in(records); !in.failed() && !in.rest().empty();) {
        const std::string_view key = in.text();
        const std::string_view value = in.text();
        if (!in.failed()) recovered.put(key, value);
    }
}

Result<bool> ReadableState::get(std::string_view key, std::string& value) const {
    if (holes_.empty()) return view_.get(key, value);
    const Cursor at(*this, key, {});
    if (const Status read = at.status(); !read) return read.error();
    if (!at.valid() || at.key() != key) return false;
    value = at.value();
    return true;
}

std::unique_ptr<StateCursor> ReadableState::cursor(std::string_view from,
                                                   std::string_view to) const {
    if (holes_.empty()) return view_.cursor(from, to);
    return std::make_unique<Cursor>(*this, from, to);
}

}  // namespace quorate::storage
