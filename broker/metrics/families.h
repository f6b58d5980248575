// Prometheus text of metrics whose label values no enum holds.
//
// Thread: one. Owner: who writes a page. Spec: Prometheus text format 0.0.4.
#pragma once

#include <initializer_list>
#include <string>
#include <string_view>
#include <utility>

namespace quorate::broker {

class Families {
  public:
    using Labels = std::initializer_list<std::pair<std::string_view, std::string_view>>;

    // What follows belongs to this one: a counter if its name ends in _total, else a gauge.
    void begin(std::string_view name, std::string_view help);
    // Values of labels may be any text.
    void add(Labels labels, double value);
    [[nodiscard]] std::string take() { return std::move(text_); }

  private:
    std::string name_;
    std::string text_;
};

}  // namespace quorate::broker
