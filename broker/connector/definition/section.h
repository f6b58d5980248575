// A YAML map of a definition, read key by key. The first mistake is kept with its line, and every
// later call returns a harmless value, so a reader needs no error handling of its own. A key that
// nobody asked for, or that stands twice, is a mistake too.
//
// Thread: one. Owner: read_definitions(), which reports the mistake.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/connector/template/template.h"

namespace quorate::broker::connector {

class Section {
  public:
    using Milliseconds = std::chrono::milliseconds;
    template <typename T>
    struct Range {
        T min;
        T max;
    };
    class Impl;

    explicit Section(std::shared_ptr<Impl> impl) : impl_(std::move(impl)) {}

    enum class Shape : uint8_t { Absent, Null, Scalar, List, Map };

    // Does not count as asking for the key.
    [[nodiscard]] bool has(std::string_view key) const;
    // Nor does this.
    [[nodiscard]] Shape shape(std::string_view key) const;
    // In the order of the text, for maps whose keys the user chooses.
    [[nodiscard]] std::vector<std::string> keys() const;

    // Without a fallback, the key is required, and a text is not empty.
    [[nodiscard]] std::string text(std::string_view key,
                                   std::optional<std::string_view> fallback = std::nullopt);
    // A list, or one value. Empty when the key is absent.
    [[nodiscard]] std::vector<std::string> texts(std::string_view key);
    [[nodiscard]] bool flag(std::string_view key, bool fallback);
    [[nodiscard]] uint64_t number(std::string_view key, Range<uint64_t> range,
                                  std::optional<uint64_t> fallback = std::nullopt);
    [[nodiscard]] double real(std::string_view key, double fallback);  // finite
    [[nodiscard]] uint64_t size(std::string_view key, Range<uint64_t> range,
                                std::optional<uint64_t> fallback = std::nullopt);
    [[nodiscard]] Milliseconds duration(std::string_view key, Range<Milliseconds> range,
                                        std::optional<Milliseconds> fallback = std::nullopt);
    // The index of the value among `names`.
    [[nodiscard]] std::size_t choice(std::string_view key,
                                     std::initializer_list<std::string_view> names,
                                     std::optional<std::size_t> fallback = std::nullopt);
    // A ${...} in any key or value that is not read as a template gets a warning.
    [[nodiscard]] Template templated(std::string_view key,
                                     std::optional<std::string_view> fallback = std::nullopt);
    // The key itself. None: it has no placeholder, or is no template.
    [[nodiscard]] std::optional<Template> templated_key(std::string_view key);

    // An absent key reads as an empty map, or an empty list.
    [[nodiscard]] Section section(std::string_view key);
    [[nodiscard]] std::vector<Section> sections(std::string_view key);
    // A list of any values, as a map whose keys() are 0, 1 and so on.
    [[nodiscard]] Section items(std::string_view key);

    // At the line of `key`, or of this map if the key is absent or empty.
    void fail(std::string_view key, std::string_view cause);
    // For what is allowed, but is probably not meant. The key's path is put before `cause`.
    void warn(std::string_view key, std::string_view cause);
    // Fails if the key is there. Unlike has(), it keeps the key out of suggestions.
    void refuse(std::string_view key, std::string_view cause);
    // For a key such as `password`: if it is there, says that secrets are named by `file_key`.
    void refuse_secret(std::string_view key, std::string_view file_key);
    [[nodiscard]] bool failed() const;

  private:
    std::shared_ptr<Impl> impl_;
};

}  // namespace quorate::broker::connector
