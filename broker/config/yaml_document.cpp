#include "broker/config/yaml_document.h"

#include <algorithm>
#include <array>
#include <map>
#include <set>
#include <sstream>
#include <utility>
#include <vector>

#include <fmt/format.h>
#include <yaml-cpp/eventhandler.h>
#include <yaml-cpp/yaml.h>

#include "proto/base/text.h"
#include "proto/base/text_file.h"

namespace quorate::broker {
namespace {

constexpr std::string_view kPlainTag = "?";  // of a scalar without quotes
constexpr std::string_view kMergeKey = "<<";
constexpr std::string_view kNoBreakSpace = "\xC2\xA0";
constexpr std::string_view kNoBreakHint = "a no-break space (U+00A0), use a plain one";

// Valid YAML that is refused. yaml-cpp can only be stopped by an exception; read_yaml() catches it.
class RefusedYaml final : public YAML::Exception {
  public:
    using YAML::Exception::Exception;
};

// What word processors and web pages put into text, and YAML takes for a part of the value.
std::string_view lookalike_in(std::string_view plain) {
    constexpr std::array<std::pair<std::string_view, std::string_view>, 4> kLookalikes = {{
        {kNoBreakSpace, kNoBreakHint},
        {"\xE2\x80\x8B", "a zero-width space (U+200B), remove it"},
        {"\xE2\x80\x9C", "typographic quotes, use \" instead"},
        {"\xE2\x80\x98", "typographic quotes, use ' instead"},
    }};
    for (const auto& [bytes, hint] : kLookalikes) {
        if (plain.starts_with(bytes) || plain.ends_with(bytes)) return hint;
    }
    const bool after_indicator =
        plain.starts_with("-\xC2\xA0") || plain.find(":\xC2\xA0") != std::string_view::npos;
    return after_indicator ? kNoBreakHint : std::string_view();
}

// Checks the limits on the parser's events, before a tree is built that could be a cycle or huge.
class YamlSurvey final : public YAML::EventHandler {
  public:
    YamlSurvey(std::string_view text, const YamlSource& source) : text_(text), source_(source) {}

    [[nodiscard]] bool has_merge_key() const { return merge_key_; }
    [[nodiscard]] bool is_anchored(const YAML::Node& node) const {
        return anchored_.contains(node.Mark().pos);
    }

    void OnDocumentStart(const YAML::Mark& mark) override {
        // At a comma, yaml-cpp finds empty documents for ever.
        if (mark.pos == document_.pos) throw YAML::ParserException(mark, "unexpected comma");
        document_ = mark;
        anchors_.clear();
    }
    void OnDocumentEnd() override {}
    void OnNull(const YAML::Mark& mark, YAML::anchor_t anchor) override {
        if (!open_.empty()) add(mark, anchor, {kNodeBytes, 0});
    }
    void OnAlias(const YAML::Mark& mark, YAML::anchor_t anchor) override {
        const auto found = anchors_.find(anchor);
        if (found == anchors_.end()) throw RefusedYaml(mark, "an alias is inside its own anchor");
        check_depth(mark, found->second.depth);
        aliased_bytes_ += found->second.bytes;
        if (aliased_bytes_ > kYamlBytesMax) {
            throw RefusedYaml(mark, fmt::format("aliases expand to more than the limit of {} MiB",
                                                kYamlBytesMax >> 20U));
        }
        add(mark, YAML::NullAnchor, found->second);
    }
    void OnScalar(const YAML::Mark& mark, const std::string& tag, YAML::anchor_t anchor,
                  const std::string& value) override {
        note_content();
        if (tag == kPlainTag) {
            merge_key_ = merge_key_ || value == kMergeKey;
            if (const std::string_view hint = lookalike_in(value); !hint.empty())
                throw RefusedYaml(mark, fmt::format("the text has {}", hint));
        }
        if (open_.size() == 1) top_key_ = value;
        add(mark, anchor, {kNodeBytes + value.size(), 0});
    }
    void OnSequenceStart(const YAML::Mark& mark, const std::string& /*tag*/, YAML::anchor_t anchor,
                         YAML::EmitterStyle::value /*style*/) override {
        begin(mark, anchor);
        open_.back().is_list = true;
    }
    void OnSequenceEnd() override { end(); }
    void OnMapStart(const YAML::Mark& mark, const std::string& /*tag*/, YAML::anchor_t anchor,
                    YAML::EmitterStyle::value /*style*/) override {
        begin(mark, anchor);
    }
    void OnMapEnd() override { end(); }

  private:
    static constexpr std::size_t kNodeBytes = 16;  // so that empty values count as well
    struct Extent {
        std::size_t bytes = 0;
        std::size_t depth = 0;
    };
    struct Collection {
        YAML::Mark mark;
        YAML::anchor_t anchor = YAML::NullAnchor;
        Extent extent;
        bool is_list = false;
        std::size_t entries = 0;
    };

    void note_content() {
        if (!open_.empty() || !std::exchange(has_content_, true)) return;
        const auto at = std::min(static_cast<std::size_t>(document_.pos), text_.size());
        throw RefusedYaml(document_,
                          text_.substr(at).starts_with("---")
                              ? "a second YAML document starts here; remove the --- and join the "
                                "two, since only one is read"
                              : "text after the end of the YAML document; check the indentation, "
                                "quotes and brackets");
    }
    void check_depth(const YAML::Mark& mark, std::size_t more) const {
        if (open_.size() + more <= kYamlNestingMax) return;
        throw RefusedYaml(mark, fmt::format("lists and mappings are nested deeper than the limit "
                                            "of {} levels",
                                            kYamlNestingMax));
    }
    void begin(const YAML::Mark& mark, YAML::anchor_t anchor) {
        note_content();
        check_depth(mark, 1);
        open_.push_back({mark, anchor, {kNodeBytes, 1}});
    }
    void end() {
        const Collection done = open_.back();
        open_.pop_back();
        add(done.mark, done.anchor, done.extent);
    }
    void add(const YAML::Mark& mark, YAML::anchor_t anchor, Extent extent) {
        if (anchor != YAML::NullAnchor) {
            anchors_[anchor] = extent;
            if (open_.size() == 1) anchored_.insert(mark.pos);
        }
        if (open_.empty()) return;
        if (++values_ > source_.values_max)
            throw RefusedYaml(mark, fmt::format("the text has more than the limit of {} values",
                                                source_.values_max));
        if (open_.size() == 2 && open_.back().is_list && source_.too_many != nullptr) {
            const std::string cause = source_.too_many(top_key_, ++open_.back().entries);
            if (!cause.empty()) throw RefusedYaml(mark, cause);
        }
        Extent& parent = open_.back().extent;
        parent.bytes += extent.bytes;
        parent.depth = std::max(parent.depth, extent.depth + 1);
    }

    std::string_view text_;
    const YamlSource& source_;
    std::string top_key_;  // of the top-level value that is being read
    std::size_t values_ = 0;
    YAML::Mark document_ = YAML::Mark::null_mark();
    std::vector<Collection> open_;
    std::map<YAML::anchor_t, Extent> anchors_;  // whose node has ended
    std::set<int> anchored_;                    // positions of top-level values with an anchor
    std::size_t aliased_bytes_ = 0;
    bool has_content_ = false;
    bool merge_key_ = false;
};

// A key may be a misplaced `password=SECRET`, so it is shown only up to that sign.
std::string path_to(const std::string& parent, std::string_view key) {
    constexpr std::size_t kShownBytesMax = 64;
    std::string shown(key.substr(0, std::min(key.find_first_of(":="), kShownBytesMax)));
    std::ranges::replace_if(
        shown, [](char c) { return c < ' ' || c > '~'; }, '?');
    return parent.empty() ? shown : parent + "." + shown;
}

// yaml-cpp keeps both values, and each reader would have to notice that. `listed`: the node is an
// entry of a list, where a forgotten dash joins two entries.
void refuse_repeated_keys(const YAML::Node& node, const std::string& path, bool listed) {
    std::set<std::string> seen;
    for (const auto& item : node) {
        if (node.IsSequence()) {
            refuse_repeated_keys(item, path, true);
            continue;
        }
        const std::string& key = item.first.Scalar();
        if (item.first.IsScalar() && key != kMergeKey && !seen.insert(key).second) {
            throw RefusedYaml(
                item.first.Mark(),
                fmt::format("{}: set twice{}", path_to(path, key),
                            listed ? "; if another entry begins here, it needs a dash" : ""));
        }
        if (item.second.size() > 0) refuse_repeated_keys(item.second, path_to(path, key), false);
    }
}

// A mapping's own keys win, then those of the earlier source (yaml.org/type/merge.html).
void merge_mapping(YAML::Node& into, const YAML::Node& from) {
    if (!from.IsMap()) {
        throw RefusedYaml(from.Mark(), "<<: expected a mapping or a list of mappings");
    }
    std::set<std::string> own;
    for (const auto& item : std::as_const(into))
        own.insert(item.first.Scalar());
    for (const auto& item : from) {
        if (!own.contains(item.first.Scalar())) into.force_insert(item.first, item.second);
    }
}

// In place, because only the parser can give a node its line.
void resolve_merges(YAML::Node node) {
    std::vector<std::pair<YAML::Node, YAML::Node>> merges;
    for (const auto& item : std::as_const(node)) {
        resolve_merges(node.IsMap() ? item.second : item);
        if (node.IsMap() && item.first.Tag() == kPlainTag && item.first.Scalar() == kMergeKey)
            merges.emplace_back(item.first, item.second);
    }
    for (const auto& [key, value] : merges) {
        node.remove(key);
        if (!value.IsSequence()) {
            merge_mapping(node, value);
            continue;
        }
        for (const auto& each : value)
            merge_mapping(node, each);
    }
}

void drop_anchor_holders(YAML::Node& root, const YamlSurvey& survey) {
    if (!root.IsMap()) return;
    std::vector<YAML::Node> holders;
    for (const auto& item : std::as_const(root)) {
        if (item.first.Scalar().starts_with("x-") && survey.is_anchored(item.second))
            holders.push_back(item.first);
    }
    for (const YAML::Node& key : holders)
        root.remove(key);
}

// Throws YAML::Exception.
YAML::Node parse_document(const std::string& text, const YamlSource& source) {
    // yaml-cpp misses an unclosed quote if the text ends with a line break, but not with a comment.
    std::istringstream in(text.ends_with('\n') ? text + "#" : text);
    YAML::Parser parser(in);
    YamlSurvey survey(text, source);
    while (parser.HandleNextDocument(survey)) {
    }
    for (YAML::Node& root : YAML::LoadAll(text)) {
        if (root.IsNull()) continue;
        refuse_repeated_keys(root, "", false);
        if (survey.has_merge_key()) resolve_merges(root);
        drop_anchor_holders(root, survey);
        return root;
    }
    return {};
}

// yaml-cpp takes tabs for indentation even on blank lines and before comments.
std::string without_idle_tabs(std::string_view text) {
    std::string out;
    while (!text.empty()) {
        const std::string_view line = take_line(text);
        const std::string_view content = trim_blanks(line);
        const bool idle = content.empty() || content.starts_with('#');
        out.append(idle && line.find('\t') != std::string_view::npos ? content : line) += '\n';
    }
    return out;
}

struct YamlFault {
    std::size_t line = 0;
    std::string cause;
};

std::size_t line_number(const YAML::Mark& mark) {
    return static_cast<std::size_t>(std::max(mark.line, 0)) + 1;
}

// The likely cause of a syntax error, where an editor hides it or the parser's words do not name
// it.
YamlFault syntax_fault(std::string_view text, const YAML::Exception& failure) {
    const std::size_t failed = line_number(failure.mark);
    std::string hint;
    for (std::size_t number = 1; !text.empty() && number <= failed; ++number) {
        const std::string_view line = take_line(text);
        const std::string_view content = trim_blanks(line);
        if (content.empty() || content.starts_with('#')) continue;
        const auto has = [line](std::string_view part) { return line.find(part) != line.npos; };
        if (content.starts_with("```"))
            return {number, "invalid YAML: remove the Markdown fence (```)"};
        if (line.find('\t') < line.find_first_not_of(" \t"))
            return {number, "invalid YAML: the line is indented with a tab, use spaces"};
        if (lookalike_in(content) == kNoBreakHint || (number == failed && has(kNoBreakSpace)))
            return {number, fmt::format("invalid YAML: the line has {}", kNoBreakHint)};
        if (number != failed) continue;
        if (has("${")) hint = "; inside [] or {}, put a value with ${...} in quotes";
        if (failure.msg.starts_with(YAML::ErrorMsg::UNKNOWN_ANCHOR) ||  // 0.8 adds the name
            failure.msg == YAML::ErrorMsg::ALIAS_NOT_FOUND) {
            hint = "; put a value that starts with * in quotes";
        }
    }
    if (failure.msg == YAML::ErrorMsg::EOF_IN_SCALAR)
        return {failed, "invalid YAML: a closing quote is missing on this line or an earlier one"};
    std::string cause = failure.msg;  // may quote a character of the text
    std::ranges::replace_if(
        cause, [](char c) { return c < ' ' || c > '~'; }, '?');
    return {failed, "invalid YAML: " + cause + hint};
}

}  // namespace

Result<YAML::Node> read_yaml(const YamlSource& source) {
    const auto refuse = [&source](const YamlFault& fault) {
        if (source.lines) return TextLine{source.name, fault.line, {}}.error(fault.cause);
        return Error{ErrorCode::InvalidArgument, fmt::format("{}: {}", source.name, fault.cause)};
    };
    if (source.bytes.size() > kYamlBytesMax) {
        return refuse(
            {1, fmt::format("the text is larger than the limit of {} MiB", kYamlBytesMax >> 20U)});
    }
    const Result<std::string> text = decode_text(source.bytes, source.name);
    if (!text) return text.error();
    try {
        try {
            return parse_document(*text, source);
        } catch (const YAML::ParserException&) {
            if (text->find('\t') == std::string::npos) throw;
            return parse_document(without_idle_tabs(*text), source);
        }
    } catch (const RefusedYaml& refusal) {
        return refuse({line_number(refusal.mark), refusal.msg});
    } catch (const YAML::Exception& failure) {
        return refuse(syntax_fault(*text, failure));
    }
}

Status check_yaml(const YamlSource& source) {
    const Result<YAML::Node> document = read_yaml(source);
    return document ? Status() : document.error();
}

Result<std::string> plain_yaml(const YamlSource& source) {
    const Result<YAML::Node> document = read_yaml(source);
    if (!document) return document.error();
    YAML::Emitter out;
    out << *document;
    if (!out.good()) return TextLine{source.name, 1, {}}.error(out.GetLastError());
    return std::string(out.c_str(), out.size()) + "\n";
}

}  // namespace quorate::broker
