#include "broker/config/scalar.h"

#include <algorithm>

#include <fmt/format.h>

#include "broker/config/address.h"
#include "broker/config/units.h"
#include "proto/base/ascii.h"

namespace quorate::broker {
namespace {

constexpr size_t kTextBytesMax = 4096;

using Refusal = std::optional<std::string>;

// The name of a choice that `text` is another spelling of.
std::string choice_name(std::string_view text, std::span<const std::string_view> names) {
    std::string name = lower_case(text);
    std::ranges::replace(name, '-', '_');
    if (name == "warning") return "warn";
    if (name.starts_with("tlsv")) return name.substr(4);
    const std::optional<bool> flag = parse_boolean(name);
    if (flag && std::ranges::count(names, "true") > 0) return *flag ? "true" : "false";
    return name;
}

// One overload per type of option; `row` gives the bounds.
class Assignment {
  public:
    Assignment(const OptionRow& row, std::string_view text) : row_(row), text_(text) {}

    Refusal operator()(bool* value) const {
        const std::optional<bool> flag = parse_boolean(text_);
        if (!flag) return "true or false";
        *value = *flag;
        return std::nullopt;
    }
    Refusal operator()(uint32_t* value) const {
        uint64_t wide = 0;
        Refusal refusal = (*this)(&wide);
        if (!refusal) *value = static_cast<uint32_t>(wide);
        return refusal;
    }
    // 16 hexadecimal digits as they are printed, unless they also make a decimal number.
    Refusal cluster_id(uint64_t* value) const {
        constexpr std::size_t kDigits = 16;
        const bool decimal = !text_.starts_with('0') &&
                             text_.find_first_not_of("0123456789") == std::string_view::npos;
        std::optional<uint64_t> id;
        if (text_.size() == kDigits && !decimal) id = parse_integer("0x" + std::string(text_));
        if (!id) id = parse_integer(text_);
        if (!id) return "a cluster ID as `quoratectl cluster status` prints it, or 0";
        *value = *id;
        return std::nullopt;
    }
    Refusal operator()(uint64_t* value) const {
        if (row_.path == "cluster.abandon") return cluster_id(value);
        const std::optional<uint64_t> n = parse_integer(text_);
        if (!n || *n < row_.min || *n > row_.max) {
            return fmt::format("a whole number from {} to {}{}", row_.min, row_.max,
                               no_limit_hint(std::to_string(row_.max)));
        }
        *value = *n;
        return std::nullopt;
    }
    Refusal operator()(ByteSize* value) const {
        const std::optional<ByteSize> size = parse_size(text_);
        if (!size || size->value < row_.min || size->value > row_.max) {
            return fmt::format("a size such as 64KiB (units: {}), from {} to {}{}", kSizeUnitNames,
                               size_text({row_.min}), size_text({row_.max}),
                               no_limit_hint(size_text({row_.max})));
        }
        *value = *size;
        return std::nullopt;
    }
    Refusal operator()(Milliseconds* value) const {
        const Milliseconds min(static_cast<int64_t>(row_.min));
        const Milliseconds max(static_cast<int64_t>(row_.max));
        const std::optional<Milliseconds> time = parse_duration(text_);
        // Where times below a second are usual, 500 may be meant as milliseconds.
        const bool short_times =
            (row_.min > 0 && min < std::chrono::seconds(1)) || max <= std::chrono::minutes(1);
        if (short_times && is_bare_number(text_) && time != Milliseconds(0)) {
            return fmt::format("a duration with a unit ({}), such as 500ms or 5s",
                               kDurationUnitNames);
        }
        if (!time || *time < min || *time > max) {
            return fmt::format("a duration such as 30s (units: {}), from {} to {}{}",
                               kDurationUnitNames, duration_text(min), duration_text(max),
                               no_limit_hint(duration_text(max)));
        }
        *value = *time;
        return std::nullopt;
    }
    Refusal operator()(std::optional<Milliseconds>* value) const {
        if (lower_case(text_) == "auto") {
            value->reset();
            return std::nullopt;
        }
        Milliseconds time{};
        if (const Refusal refusal = (*this)(&time)) return "auto, or " + *refusal;
        *value = time;
        return std::nullopt;
    }
    Refusal operator()(Rate* value) const {
        const std::optional<Rate> rate = parse_rate(text_);
        if (!rate || rate->count > row_.max) {
            return "a rate such as 100/s, 10/min or 5/30s (periods from 1s to 1h), or off for no "
                   "limit";
        }
        *value = *rate;
        return std::nullopt;
    }
    Refusal operator()(ByteRate* value) const {
        const std::optional<ByteRate> rate = parse_byte_rate(text_);
        if (!rate || rate->per_second > row_.max) {
            return fmt::format("a byte rate such as 1MiB/s (units: {}), or off for no limit",
                               kSizeUnitNames);
        }
        *value = *rate;
        return std::nullopt;
    }
    Refusal operator()(std::string* value) const {
        if (text_.size() > kTextBytesMax || text_.find('\0') != std::string_view::npos) {
            return "text of at most 4096 bytes without NUL";
        }
        *value = text_;
        return std::nullopt;
    }
    Refusal operator()(HostPort* value) const {
        if (text_.empty()) {
            *value = {};
            return std::nullopt;
        }
        const Result<HostPort> parsed = parse_host_port(every_address() + std::string(text_));
        if (!parsed) return "host:port";
        *value = *parsed;
        return std::nullopt;
    }
    Refusal operator()(SyncPolicy* value) const {
        const std::optional<SyncPolicy> policy = parse_sync(text_);
        if (!policy) return "always, or interval:DURATION with a duration from 1ms to 1m";
        *value = *policy;
        return std::nullopt;
    }
    Refusal operator()(ChoiceRef choice) const {
        const auto name = std::ranges::find(choice.names, choice_name(text_, choice.names));
        if (name == choice.names.end()) return "one of " + type_text(row_, choice);
        *choice.value = static_cast<uint8_t>(name - choice.names.begin());
        return std::nullopt;
    }
    Refusal operator()(std::vector<std::string>* list) const { return type_text(row_, list); }
    Refusal operator()(std::vector<AuthMethodOption>* list) const { return type_text(row_, list); }
    Refusal operator()(std::vector<ListenerConfig>* list) const { return type_text(row_, list); }

  private:
    // Other brokers write 0 or -1 for no limit.
    [[nodiscard]] std::string no_limit_hint(const std::string& largest) const {
        const std::string word = lower_case(text_);
        if (word != "0" && word != "-1" && word != "unlimited" && word != "none") return "";
        if (row_.text.find("0: no limit") != std::string_view::npos) return " (0 is no limit)";
        if (largest == "never") return " (never is no limit)";
        const bool is_limit = row_.path.find("max") != std::string_view::npos;
        return is_limit ? fmt::format(" (no value turns the limit off; the highest is {})", largest)
                        : "";
    }

    // The host of `:9641`. Only the metrics port can serve IPv4 and IPv6 together.
    [[nodiscard]] std::string every_address() const {
        if (!text_.starts_with(':') || row_.path == "cluster.advertise") return "";
        return std::string(row_.path == "metrics.listen" ? kDualStackHost : "0.0.0.0");
    }

    const OptionRow& row_;
    std::string_view text_;
};

}  // namespace

std::optional<std::string> assign_scalar(const OptionRow& row, const OptionRef& ref,
                                         std::string_view text) {
    return std::visit(Assignment(row, text), ref);
}

}  // namespace quorate::broker
