// Decides what one device is asked, and makes samples of its replies.
//
//   Measure ──► Poll
//     ▲ │       ▲ │
//     │ ▼       │ ▼
//       Identify ──► Inquire ──► down, and Identify after a back-off
//
// Measure, the first stage, reads the instance and the largest APDU, and shows whether
// ReadPropertyMultiple works. Inquire asks which device has the address instead.
//
// Identify follows every missed answer, and so tells a silent device from a silent object. A batch
// of points that fails is halved, and a single point then falls back to ReadProperty. Each
// ReadPropertyMultiple also reads the device's identifier, so its values are from the right device.
//
// Pure. Thread: the connector's.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "broker/connector/api/backoff.h"
#include "broker/connector/bacnet/client.h"

namespace quorate::broker::connector::bacnet {

class ReadObserver {
  public:
    virtual ~ReadObserver() = default;

    virtual void on_sample(Now now, std::size_t point, Sample sample) = 0;
    // The device has come up (no cause), or a try to reach it has failed while it is down.
    virtual void on_device(Now now, std::size_t device, const std::string& cause) = 0;
};

class DeviceReader {
  public:
    // `site` and `observer` outlive it.
    DeviceReader(const Site& site, std::size_t device, Backoff backoff, ReadObserver& observer);

    // `doubt_at`: see Client.
    [[nodiscard]] Milliseconds due(Milliseconds doubt_at) const;
    // A doubtful call is due.
    [[nodiscard]] bool doubts(Milliseconds now, Milliseconds doubt_at) const;
    // The call need not be started. `check` asks for the instance, once polling has had its turn.
    // Requires: it is due, or `check` and answers().
    [[nodiscard]] Call next(Milliseconds now, Milliseconds doubt_at, bool check);
    // To the last call.
    void on_reply(Now now, const Reply& reply);
    // It uses up the check of the instance, and the point is read next.
    void on_write_ended(Milliseconds now, std::size_t point, const Reply& reply);

    [[nodiscard]] bool answers() const { return stage_ == Stage::Poll; }
    // The last silent object that was tried has answered.
    [[nodiscard]] bool recovering() const { return recovering_; }
    [[nodiscard]] bool down() const { return down_; }
    // Its last answer, at most `age` ago, had the right instance.
    [[nodiscard]] bool checked(Milliseconds now, Milliseconds age) const {
        return answers() && checked_at_ && now - *checked_at_ <= age;
    }
    // Those of the last call. Empty: it was about the device.
    [[nodiscard]] std::vector<std::size_t> asked_points() const;

  private:
    enum class Stage : uint8_t { Identify, Inquire, Measure, Poll };

    struct Batch {
        std::vector<std::size_t> points;
        Milliseconds due{0};
        bool plain = false;  // one point, by ReadProperty
        uint32_t misses = 0;
        bool failing = false;             // a plain one that is bad; it joins no other
        bool silent = false;              // and got no answer
        bool flagless = false;            // a plain one whose object has no status-flags
        std::optional<Sample> partial{};  // a plain one's value, until its flags are read
    };

    [[nodiscard]] const Device& device() const { return site_.devices[device_]; }
    [[nodiscard]] bool has_flags(std::size_t point) const;
    [[nodiscard]] bool is_ours(const Encoded& identifier) const;
    [[nodiscard]] Milliseconds due_of(const Batch& batch, Milliseconds doubt_at) const;
    [[nodiscard]] uint32_t retries_of(const Batch& batch) const;
    [[nodiscard]] bool needs_check(const Batch& batch) const;
    [[nodiscard]] Call call_for(const Batch& batch) const;

    void on_identified(Now now, const Reply& reply);
    void on_measured(Now now, const Reply& reply);
    void on_batch_read(Now now, const Reply& reply);
    void on_plain_read(Now now, const Reply& reply);
    void on_batch_failed(Now now, const Reply& reply);
    void finish(Milliseconds now, Batch& batch);
    void on_checked(Now now);
    void go_down(Now now, const std::string& cause);
    void regroup(Milliseconds now);

    const Site& site_;
    const std::size_t device_;
    Backoff backoff_;
    ReadObserver& observer_;

    Stage stage_ = Stage::Measure;
    Stage asked_ = Stage::Measure;
    std::size_t asked_batch_ = 0;
    uint32_t misses_ = 0;  // in a row
    bool up_ = false;      // at first it is neither
    bool down_ = false;
    Milliseconds retry_at_{0};
    std::optional<Milliseconds> checked_at_;
    Milliseconds last_check_{0};   // unlike checked_at_, it outlasts other answers
    bool polled_ = false;          // since the last write
    std::size_t plain_reads_ = 0;  // since the last check

    bool measured_ = false;  // since it came up
    uint32_t measure_misses_ = 0;
    std::size_t apdu_bytes_ = 0;  // 0: it lacks ReadPropertyMultiple
    std::vector<Batch> batches_;
    Milliseconds regroup_at_{0};
    Milliseconds doubt_at_{0};
    bool recovering_ = false;
};

}  // namespace quorate::broker::connector::bacnet
