// What a sink promises, judged from what is stored, dead-lettered and acknowledged.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>

namespace quorate::sim::sinks {

// The last level of a message's topic says what becomes of it. Its payload is a serial number.
inline constexpr std::string_view kGood = "t/good";
inline constexpr std::string_view kRefused =
    "t/refused";                                       // by the far side, which names no message
inline constexpr std::string_view kFatal = "t/fatal";  // the far side closes the connection
inline constexpr std::string_view kUnrenderable = "t/unrenderable";
inline constexpr std::string_view kFiltered = "t/filtered";

struct Row {
    std::string stream;
    std::string topic;
    uint64_t serial = 0;
    std::string id;  // empty for QoS 0
};

class Checker {
  public:
    explicit Checker(bool exactly_once) : exactly_once_(exactly_once) {}

    // Keeps the first one.
    void fail(const std::string& violation);
    [[nodiscard]] const std::string& violation() const { return violation_; }

    // A witness may overtake, if it is stored again behind those that it overtook.
    void on_stored(const Row& row, bool witness);
    void on_dead_letter(const Row& row);
    void on_acknowledged(const Row& row);
    // A full queue dropped a message, which an old holder may still deliver late.
    void on_dropped() { dropped_ = true; }

    [[nodiscard]] uint64_t stored() const { return ids_.size(); }
    [[nodiscard]] uint64_t repeats() const { return repeats_; }
    [[nodiscard]] uint64_t dead_letters() const { return dead_.size(); }
    // Of everything that was stored, in its order.
    [[nodiscard]] uint64_t trace() const { return trace_; }

  private:
    using Key = std::pair<std::string, uint64_t>;  // stream and serial

    const bool exactly_once_;
    std::string violation_;
    std::map<Key, std::string> ids_;
    std::map<std::string, uint64_t> newest_;  // serial, by stream
    std::map<Key, bool> witnesses_;           // stored only as such; true: it has overtaken
    std::set<Key> dead_;
    uint64_t repeats_ = 0;
    uint64_t trace_ = 0;
    bool dropped_ = false;
};

}  // namespace quorate::sim::sinks
