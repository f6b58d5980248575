#include "broker/connector/sql/patterns.h"

#include <array>
#include <map>

#include <re2/re2.h>

#include <fmt/format.h>

#include "broker/connector/sql/values.h"

namespace quorate::broker::connector::sqlite {
namespace {

constexpr std::size_t kPatternsMax = 16;
constexpr std::size_t kPatternBytesMax = 1024;
constexpr int64_t kPatternHeapBytes = int64_t{256} << 10U;
// At worst RE2 runs its whole program for each byte. This many instructions take about 100 ms.
constexpr std::size_t kPatternWorkMax = 8'000'000;

}  // namespace

struct Patterns::Programs {
    std::map<std::string, re2::RE2, std::less<>> by_text;

    [[nodiscard]] Result<const re2::RE2*> find(std::string_view pattern,
                                               std::string_view text) const {
        const auto found = by_text.find(pattern);
        if (found == by_text.end()) return invalid("a regular expression must be a literal");
        const std::size_t bytes_max =
            kPatternWorkMax / static_cast<std::size_t>(found->second.ProgramSize());
        if (text.size() <= bytes_max) return &found->second;
        return invalid(fmt::format(
            "a text is longer than the limit of {} bytes for its regular expression", bytes_max));
    }
};

Patterns::Patterns() : programs_(std::make_unique<Programs>()) {}

Patterns::~Patterns() = default;

Status Patterns::add(const std::string& pattern) {
    if (pattern.size() > kPatternBytesMax)
        return invalid("a regular expression is longer than the limit of 1024 bytes");
    re2::RE2::Options options;
    options.set_log_errors(false);
    options.set_max_mem(kPatternHeapBytes);
    const re2::RE2& program =
        programs_->by_text.try_emplace(pattern, pattern, options).first->second;
    if (!program.ok()) return invalid("bad regular expression: " + program.error());
    if (programs_->by_text.size() > kPatternsMax)
        return invalid("more than the limit of 16 regular expressions");
    return {};
}

Result<bool> Patterns::matches(std::string_view pattern, std::string_view text) const {
    const Result<const re2::RE2*> program = programs_->find(pattern, text);
    if (!program.ok()) return program.error();
    return re2::RE2::PartialMatch(re2::StringPiece(text.data(), text.size()), **program);
}

Result<std::optional<std::string_view>> Patterns::extract(std::string_view pattern,
                                                          std::string_view text) const {
    using Found = std::optional<std::string_view>;
    const Result<const re2::RE2*> program = programs_->find(pattern, text);
    if (!program.ok()) return program.error();
    std::array<re2::StringPiece, 2> groups;
    const int count = (*program)->NumberOfCapturingGroups() == 0 ? 1 : 2;
    const re2::StringPiece& group = count == 1 ? groups[0] : groups[1];
    // A group that took no part in the match is null, so the text must not be.
    const re2::StringPiece subject(text.empty() ? "" : text.data(), text.size());
    if (!(*program)->Match(subject, 0, text.size(), re2::RE2::UNANCHORED, groups.data(), count) ||
        group.data() == nullptr)
        return Found();
    return Found(std::string_view(group.data(), group.size()));
}

}  // namespace quorate::broker::connector::sqlite
