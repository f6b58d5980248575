#include "broker/connector/definition/reading.h"

#include <algorithm>
#include <memory>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "broker/config/units.h"
#include "proto/base/ascii.h"
#include "proto/base/edit_distance.h"
#include "proto/base/number.h"

namespace quorate::broker::connector {
namespace {

Element* child_at(Element* map, std::string_view key) {
    if (map == nullptr) return nullptr;
    if (map->type == Element::Type::List) {
        const std::optional<std::size_t> index = parse_number<std::size_t>(key);
        return index && *index < map->children.size() ? &map->children[*index] : nullptr;
    }
    const auto found = std::ranges::find(map->children, key, &Element::key);
    return found != map->children.end() ? &*found : nullptr;
}

// The key that the reader looked for, `map` lacks and `written` is closest to; empty if none is.
std::string_view nearest_key(const Element& map, std::string_view written) {
    const std::string lower = lower_case(written);
    std::string_view best;
    std::size_t best_edits =
        (lower.size() < 4 ? 1 : std::max<std::size_t>(2, lower.size() / 4)) + 1;
    for (const std::string& known : map.known) {
        const std::size_t edits = levenshtein_distance(lower, known);
        if (edits >= best_edits || std::ranges::count(map.children, known, &Element::key) > 0)
            continue;
        best = known;
        best_edits = edits;
    }
    return best;
}

std::string unknown_key_text(const Element& map, const Element& entry) {
    std::string text = fmt::format("unknown key {}", shown_key(entry.key));
    if (const std::string_view nearest = nearest_key(map, entry.key); !nearest.empty())
        return fmt::format("{}; did you mean {}?", text, nearest);
    if (entry.type == Element::Type::Null && entry.key.find(':') != std::string::npos)
        return fmt::format("{}; put a space after the colon", text);
    if (map.known.empty() || map.ordered) return text;
    return fmt::format("{}; expected one of {}", text, fmt::join(map.known, ", "));
}

bool has_placeholder(std::string_view text) {
    return text.find('}', text.find("${")) != std::string_view::npos;
}

// Values are never quoted, since a secret may stand in the wrong place.
void find_unexpanded(const Element& parent, const std::string& prefix,
                     std::vector<std::string>& causes) {
    for (const Element& child : parent.children) {
        std::string path = prefix;
        if (parent.type == Element::Type::Map)
            path.append(prefix.empty() ? "" : ".").append(shown_key(child.key));
        if (has_placeholder(child.key) && !child.key_expanded) {
            causes.push_back(path +
                             ": a placeholder is not expanded in this name; it is taken "
                             "literally");
        }
        // A condition reads its placeholders itself.
        if (has_placeholder(child.text) && !child.expanded && path != "where") {
            causes.push_back(path +
                             ": a placeholder is not expanded in this value; it is taken "
                             "literally");
        }
        find_unexpanded(child, path, causes);
    }
}

}  // namespace

Section Reading::root() {
    return Section(
        std::make_shared<Section::Impl>(*this, &connector_, connector_.line, "", KeyPlace{}));
}

void Reading::fail(std::size_t line, std::string_view cause, KeyPlace missing) {
    if (failed()) return;
    mistake_ = Mistake{line, std::string(cause)};
    missing_ = std::move(missing);
}

std::optional<Reading::Mistake> Reading::unknown_key(const Element& element) {
    for (const Element& child : element.children) {
        if (element.type == Element::Type::Map && !child.asked)
            return Mistake{child.line, unknown_key_text(element, child)};
        if (std::optional<Mistake> inner = unknown_key(child)) return inner;
    }
    return std::nullopt;
}

// A key is often missing because it is misspelt, and that is the more useful message.
std::optional<Reading::Mistake> Reading::misspelt_key() const {
    if (missing_.map == nullptr || missing_.map->ordered) return std::nullopt;
    for (const Element& child : missing_.map->children) {
        if (child.asked || missing_.map->known.contains(child.key)) continue;
        const std::string_view nearest = nearest_key(*missing_.map, child.key);
        if (!nearest.empty() && (missing_.key.empty() || nearest == missing_.key))
            return Mistake{child.line, unknown_key_text(*missing_.map, child)};
    }
    return std::nullopt;
}

Status Reading::finish() const {
    std::optional<Mistake> mistake = failed() ? misspelt_key() : unknown_key(connector_);
    if (!mistake) mistake = mistake_;
    if (!mistake) return {};
    return definition_error(source_, mistake->line, connector_.key, mistake->cause);
}

std::vector<std::string> Reading::warnings() const {
    constexpr std::size_t kWarningsMax = 8;
    std::vector<std::string> out = warnings_;
    find_unexpanded(connector_, {}, out);
    out.erase(std::unique(out.begin(), out.end()), out.end());  // of the items of one list
    if (out.size() > kWarningsMax) {
        const std::size_t more = out.size() - kWarningsMax;
        out.resize(kWarningsMax);
        out.push_back(fmt::format("further warnings: {}", more));
    }
    for (std::string& cause : out)
        cause = fmt::format("connector {}: {}", connector_.key, cause);
    return out;
}

Element* Section::Impl::find(std::string_view key) const {
    return child_at(map_, key);
}

Element* Section::Impl::look_for(std::string_view key) {
    if (map_ != nullptr) map_->known.emplace(key);
    return find(key);
}

Element* Section::Impl::ask(std::string_view key) {
    Element* found = look_for(key);
    if (found == nullptr) return nullptr;
    found->asked = true;
    return found->type != Element::Type::Null ? found : nullptr;
}

const std::string* Section::Impl::scalar(std::string_view key, bool required,
                                         std::string_view what) {
    const Element* found = ask(key);
    if (found != nullptr && found->type == Element::Type::Scalar) return &found->text;
    if (found != nullptr) {
        expected(*found, key, what);
    } else if (required && find(key) != nullptr) {
        fail(key, fmt::format("{} has no value; put one that starts with # in quotes", path(key)));
    } else if (required) {
        fail(key, fmt::format("{} is required", path(key)));
    }
    return nullptr;
}

Section Section::Impl::child(std::string_view key, Element* map) const {
    const Element* at = map != nullptr ? map : find(key);
    return Section(std::make_shared<Impl>(reading_, map, at != nullptr ? at->line : line_,
                                          path(key) + ".",
                                          at != nullptr ? KeyPlace{} : place_of(key)));
}

void Section::Impl::fail(std::string_view key, std::string_view cause) {
    if (const Element* found = find(key)) return reading_.fail(found->line, cause);
    reading_.fail(line_, cause, place_of(key));
}

void Section::Impl::expected(const Element& at, std::string_view key, std::string_view what) {
    // Values are never quoted, since a secret may stand in the wrong place.
    std::string_view got;
    if (at.type == Element::Type::Map) got = ", got a mapping";
    if (at.type == Element::Type::List) got = ", got a list";
    if (at.type == Element::Type::Null) got = ", got nothing";
    reading_.fail(at.line, fmt::format("{}: expected {}{}", path(key), what, got));
}

void Section::Impl::expected(std::string_view key, std::string_view what) {
    fail(key, fmt::format("{}: expected {}", path(key), what));
}

}  // namespace quorate::broker::connector
