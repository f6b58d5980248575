// Long, because all that knows valijson stands here: its headers are dear to compile.
#include "broker/content/json_schema.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

#include <re2/re2.h>

#include <nlohmann/json.hpp>

// Before valijson has defined their iterators, std::optional asks whether these classes can be
// copied. nlohmann::json would then look into converting them as containers, which does not
// compile.
namespace valijson::adapters {
class NlohmannJsonArray;
class NlohmannJsonObject;
}  // namespace valijson::adapters
template <>
struct nlohmann::adl_serializer<valijson::adapters::NlohmannJsonArray> {};
template <>
struct nlohmann::adl_serializer<valijson::adapters::NlohmannJsonObject> {};

#include <valijson/adapters/nlohmann_json_adapter.hpp>
#include <valijson/schema_parser.hpp>
#include <valijson/validation_visitor.hpp>

#include <fmt/format.h>

#include "proto/base/hex.h"
#include "proto/base/json_text.h"
#include "proto/base/text_file.h"
#include "proto/base/warnings.h"

namespace quorate::broker {

// valijson has no bound on its recursion and no place to count it. So it gets each subschema as a
// schema of its own, with a Link wherever another one stood, and every descent passes fits().
struct JsonSchema::Compiled {
    struct Part {
        valijson::Schema schema;
        std::size_t steps = 1;  // that asking it costs: more for a long `enum`
    };
    std::deque<Part> parts;  // the first is the whole
    std::map<std::string, re2::RE2, std::less<>> patterns;
    Warnings warnings;
};

namespace {

namespace keywords = valijson::constraints;
using Json = nlohmann::json;
using Value = valijson::adapters::NlohmannJsonAdapter;

constexpr int64_t kPatternBytesMax = 1 << 20;
constexpr uint32_t kNestedMax = 4 * kJsonNestingMax;
constexpr std::size_t kBytesAStep = 256;
constexpr const char* kLink = "x-part";

// Keywords by what their value is: without schemas; one or a list of them; schemas by names;
// nothing that asks for anything.
constexpr std::array kPlain = {"type",
                               "enum",
                               "const",
                               "multipleOf",
                               "maximum",
                               "minimum",
                               "exclusiveMaximum",
                               "exclusiveMinimum",
                               "maxLength",
                               "minLength",
                               "pattern",
                               "maxItems",
                               "minItems",
                               "uniqueItems",
                               "maxProperties",
                               "minProperties",
                               "required"};
constexpr std::array kNested = {"items",         "additionalItems",
                                "contains",      "additionalProperties",
                                "propertyNames", "if",
                                "then",          "else",
                                "not",           "allOf",
                                "anyOf",         "oneOf"};
constexpr std::array kNamed = {"properties", "patternProperties", "dependencies"};
constexpr std::array kSilent = {
    "$schema",  "$id",         "$comment", "$defs",           "definitions",
    "title",    "description", "default",  "examples",        "deprecated",
    "readOnly", "writeOnly",   "format",   "contentEncoding", "contentMediaType"};

constexpr const char* kNotJson = "payload is not JSON";

// Why a payload must not reach the parser, or null.
const char* scan_fault(std::string_view payload) {
    static_assert(kJsonNestingMax == 64, "the message names the limit");
    const JsonScan scan = scan_json(payload);
    if (scan == JsonScan::TooDeep)
        return "payload is nested deeper than the limit of 64 JSON levels";
    return scan == JsonScan::HasNul ? kNotJson : nullptr;
}

// valijson takes 1.0 for no integer, and 2^63 and more for negative.
void mend_numbers(Json& value) {
    if (value.is_structured()) {
        for (Json& each : value)
            mend_numbers(each);
    } else if (value.is_number_unsigned() && value.get<uint64_t>() > uint64_t{INT64_MAX}) {
        value = value.get<double>();
    } else if (value.is_number_float()) {
        const auto number = value.get<double>();
        if (std::floor(number) == number && std::abs(number) < 0x1p63)
            value = static_cast<int64_t>(number);
    }
}

// What one payload may still cost. Throws std::length_error, the only way out of valijson.
struct Budget {
    std::size_t steps = 0;
    uint32_t nested = 0;

    void spend(std::size_t cost) {
        if (cost > steps || nested > kNestedMax) throw std::length_error("too dear");
        steps -= cost;
    }
};

// valijson hands a Link nothing of its caller's.
thread_local Budget budget;

// Never called: Guarded matches patterns itself.
struct NoRegex {
    explicit NoRegex(const std::string& /*pattern*/) {}
    static bool search(const std::string& /*text*/, const NoRegex& /*pattern*/) { return false; }
};

// From valijson 1.0.3 the visitor has a second parameter, the regex engine. No macro has the
// version.
template <template <typename...> typename Visitor>
struct VisitorTraits {
    using Base = Visitor<Value>;
    using Regex = std::regex;
};
template <template <typename...> typename Visitor>
    requires requires { typename Visitor<Value, NoRegex>; }
struct VisitorTraits<Visitor> {
    using Base = Visitor<Value, NoRegex>;
    using Regex = NoRegex;
};
using Valijson = VisitorTraits<valijson::ValidationVisitor>;

// Its visitor wants one; it stays empty.
thread_local std::unordered_map<std::string, Valijson::Regex> no_patterns;

// Appends a text that is the same for equal values alone.
void spell(const Value& value, std::string& out) {
    budget.spend(1);
    if (value.isArray()) {
        out += '[';
        for (const Value& each : value.getArray())
            spell(each, out);
    } else if (value.isObject()) {
        out += '{';
        for (const auto& [name, each] : value.getObject()) {
            out += fmt::format("{}:{}", name.size(), name);
            spell(each, out);
        }
    } else if (value.isString()) {
        const std::string text = value.getString();
        out += fmt::format("\"{}:{}", text.size(), text);
    } else if (value.isNumber()) {
        out += value.isInteger() ? fmt::to_string(value.getInteger())
                                 : fmt::to_string(value.getDouble());
    } else {
        out += value.isNull() ? "null" : fmt::to_string(value.getBool());
    }
    out += ';';
}

// valijson's visitor, but for the keywords by which a stranger could hold it up or get past it.
class Guarded final : public Valijson::Base {
  public:
    Guarded(const JsonSchema::Compiled& whole, const Value& value)
        : ValidationVisitor(value, {}, true, nullptr, no_patterns), whole_(whole), value_(value) {}

    using ValidationVisitor::visit;

    // Its std::regex backtracks, and overflows the stack on a long text.
    bool visit(const keywords::PatternConstraint& asked) override {
        return !value_.isString() ||
               finds(asked.getPattern<std::allocator<char>>(), value_.getString());
    }
    bool visit(const keywords::PropertiesConstraint& asked) override {
        if (!value_.isObject()) return true;
        for (const auto& [name, each] : value_.getObject()) {
            if (!member_fits(asked, name, each)) return false;
        }
        return true;
    }
    // It compares each item with each.
    bool visit(const keywords::UniqueItemsConstraint&) override {
        if (!value_.isArray()) return true;
        std::set<std::string> seen;
        for (const Value& each : value_.getArray()) {
            std::string text;
            spell(each, text);
            budget.spend(text.size() / kBytesAStep);
            if (!seen.insert(std::move(text)).second) return false;
        }
        return true;
    }
    // It stops counting at U+0000.
    bool visit(const keywords::MaxLengthConstraint& asked) override {
        return !value_.isString() || characters() <= asked.getMaxLength();
    }
    bool visit(const keywords::MinLengthConstraint& asked) override {
        return !value_.isString() || characters() >= asked.getMinLength();
    }
    // It takes 9.5 for a multiple of 3, and 7 for none of 0.1.
    bool visit(const keywords::MultipleOfIntConstraint& asked) override {
        if (value_.isInteger()) return ValidationVisitor::visit(asked);
        return !value_.isNumber() || std::fmod(value_.getNumber(), asked.getDivisor()) == 0;
    }
    bool visit(const keywords::MultipleOfDoubleConstraint& asked) override {
        if (!value_.isNumber()) return true;
        const double times = value_.getNumber() / asked.getDivisor();
        return std::abs(times - std::round(times)) <= std::abs(times) * 0x1p-51;
    }

  private:
    [[nodiscard]] bool finds(std::string_view pattern, const std::string& text) const {
        // At worst RE2 runs its whole program for each byte.
        const re2::RE2& compiled = whole_.patterns.find(pattern)->second;
        budget.spend(1 +
                     text.size() * static_cast<std::size_t>(compiled.ProgramSize()) / kBytesAStep);
        return re2::RE2::PartialMatch(text, compiled);
    }

    [[nodiscard]] uint64_t characters() const {
        return static_cast<uint64_t>(
            std::ranges::count_if(value_.getString(), valijson::utils::isutf));
    }

    [[nodiscard]] bool member_fits(const keywords::PropertiesConstraint& asked,
                                   const std::string& name, const Value& value) const {
        bool named = false;
        bool good = true;
        const auto ask = [&](const valijson::Subschema* schema) {
            named = true;
            good = good && schema != nullptr && Guarded(whole_, value).validateSchema(*schema);
        };
        std::size_t compared = name.size();
        asked.applyToProperties([&](std::string_view known, const valijson::Subschema* schema) {
            compared += known.size();
            if (known == name) ask(schema);
            return !named;
        });
        budget.spend(1 + compared / kBytesAStep);
        asked.applyToPatternProperties([&](std::string_view pattern, const auto* schema) {
            if (finds(pattern, name)) ask(schema);
            return good;
        });
        if (!named) ask(asked.getAdditionalPropertiesSubschema());
        return good;
    }

    const JsonSchema::Compiled& whole_;
    const Value& value_;
};

bool fits(const JsonSchema::Compiled& whole, std::size_t place, const Value& value) {
    const auto& part = whole.parts[place];
    ++budget.nested;
    budget.spend(part.steps *
                 (1 + (value.isString() ? value.getString().size() : 0) / kBytesAStep));
    const bool good = Guarded(whole, value).validateSchema(part.schema);
    --budget.nested;
    return good;
}

// Of all its objects.
std::size_t members(const Json& value) {
    if (!value.is_structured()) return 0;
    std::size_t count = value.is_object() ? value.size() : 0;
    for (const Json& each : value)
        count += members(each);
    return count;
}

// The same as they are written. Requires: it is JSON.
std::size_t members_written(std::string_view text) {
    std::size_t count = 0;
    bool quoted = false;
    for (std::size_t at = 0; at < text.size(); ++at) {
        if (text[at] == '"') quoted = !quoted;
        if (text[at] == ':' && !quoted) ++count;
        if (text[at] == '\\') ++at;
    }
    return count;
}

// The keyword kLink: the value has to fit another part.
class Link final : public keywords::PolyConstraint {
  public:
    Link(const JsonSchema::Compiled& whole, std::size_t place) : whole_(whole), place_(place) {}

    bool validate(const valijson::adapters::Adapter& target, const std::vector<std::string>&,
                  valijson::ValidationResults*) const override {
        if (const auto* value = dynamic_cast<const Value*>(&target))
            return fits(whole_, place_, *value);
        const Json name = target.asString();  // of propertyNames
        return fits(whole_, place_, Value(name));
    }

  private:
    Constraint* cloneInto(void* room) const override {
        return std::construct_at(static_cast<Link*>(room), *this);
    }
    [[nodiscard]] std::size_t sizeOf() const override { return sizeof(Link); }

    const JsonSchema::Compiled& whole_;
    std::size_t place_;
};

class LinkBuilder final : public valijson::ConstraintBuilder {
  public:
    explicit LinkBuilder(const JsonSchema::Compiled& whole) : whole_(whole) {}

    [[nodiscard]] keywords::Constraint* make(
        const valijson::adapters::Adapter& place) const override {
        return std::make_unique<Link>(whole_, static_cast<std::size_t>(place.getInteger()))
            .release();
    }

  private:
    const JsonSchema::Compiled& whole_;
};

// The JSON Pointer from `from` to `value`, if that is inside it.
std::optional<std::string> pointer_to(const Json& value, const Json& from) {
    if (&from == &value) return std::string();
    if (!from.is_structured()) return std::nullopt;
    for (const auto& item : from.items()) {
        if (const auto rest = pointer_to(value, item.value()))
            return (Json::json_pointer() / item.key()).to_string() + *rest;
    }
    return std::nullopt;
}

// Cuts a schema into parts, and refuses what valijson would pass over. Throws, as that does.
class Cutter {
  public:
    Cutter(const Json& root, std::string_view file, JsonSchema::Compiled& whole)
        : root_(root), file_(file), whole_(whole) {}

    void run() {
        valijson::SchemaParser parser(valijson::SchemaParser::kDraft7);
        parser.addConstraintBuilder(kLink, std::make_unique<LinkBuilder>(whole_).release());
        place_of(root_);
        while (whole_.parts.size() < found_.size()) {
            current_ = found_[whole_.parts.size()];
            const Json alone = cut_out(*current_);
            auto& part = whole_.parts.emplace_back();
            part.steps += alone.dump().size() / kBytesAStep;
            parser.populateSchema(Value(alone), part.schema);
        }
    }

    // Of the subschema that run() failed in, quoted: "#/properties/a".
    [[nodiscard]] std::string place() const {
        return Json("#" + pointer_to(*current_, root_).value_or("")).dump(-1, ' ', true);
    }

  private:
    static void expect(bool good, const char* what, const Json& got) {
        if (!good)
            throw std::invalid_argument(fmt::format("expected {}, got {:.80}", what, got.dump()));
    }

    std::size_t place_of(const Json& schema) {
        const auto [known, fresh] = places_.emplace(&schema, found_.size());
        if (fresh) found_.push_back(&schema);
        return known->second;
    }

    void link(Json& out, const Json& schema) { out[kLink] = place_of(schema); }

    Json cut_out(const Json& schema) {
        if (schema.is_boolean()) return schema;
        expect(schema.is_object(), "a schema: an object, true or false", schema);
        Json out = Json::object();
        for (const auto& [key, value] : schema.items())
            take(key, value, out);
        if (schema.contains("$ref") && out.size() > 1 && declares_old_draft()) {
            whole_.warnings.add(fmt::format(
                "{}: keywords beside the $ref {:.80} are checked, although the declared draft "
                "ignores them; move the $ref into an allOf, or remove them",
                file_, schema["$ref"].dump(-1, ' ', true)));
        }
        return out;
    }

    // Drafts 3 to 7. Later ones check the keywords beside a $ref.
    [[nodiscard]] bool declares_old_draft() const {
        const auto uri = root_.find("$schema");
        return uri != root_.end() && uri->is_string() &&
               uri->get_ref<const std::string&>().find("/draft-0") != std::string::npos;
    }

    // A $ref is a URI, so it is percent-encoded; not every author knows.
    [[nodiscard]] const Json& target_of(const Json& ref) const {
        const auto text = ref.get<std::string>();
        expect(text.starts_with('#'), "a local $ref that starts with #", ref);
        Json::json_pointer pointer(percent_decoded(text.substr(1)));
        if (!root_.contains(pointer)) pointer = Json::json_pointer(text.substr(1));
        expect(root_.contains(pointer), "a $ref to a part of this file", ref);
        return root_.at(pointer);
    }

    void take(const std::string& key, const Json& value, Json& out) {
        const auto among = [&](const auto& keys) { return std::ranges::count(keys, key) > 0; };
        if (key == "$ref") {
            link(out, target_of(value));
        } else if (among(kPlain)) {
            if (key == "pattern") add_pattern(value.get<std::string>());
            if (key == "multipleOf") expect(value.get<double>() > 0, "a multipleOf above 0", value);
            out[key] = value;
        } else if (among(kNested)) {
            if (!value.is_array()) return link(out[key], value);
            expect(!value.empty(), "a non-empty array of schemas", value);
            for (const Json& each : value)
                link(out[key].emplace_back(), each);
        } else if (among(kNamed)) {
            expect(value.is_object(), "an object that maps names to schemas", value);
            for (const auto& [name, each] : value.items()) {
                if (key == "patternProperties") add_pattern(name);
                if (key == "dependencies" && each.is_array()) {
                    out[key][name] = each;
                } else {
                    link(out[key][name], each);
                }
            }
        } else {
            expect(among(kSilent) || key.starts_with("x-"), "a draft 7 keyword", key);
        }
    }

    void add_pattern(const std::string& text) {
        re2::RE2::Options options;
        options.set_log_errors(false);
        options.set_max_mem(kPatternBytesMax);
        const re2::RE2& pattern = whole_.patterns.try_emplace(text, text, options).first->second;
        expect(pattern.ok() && text.find('\0') == std::string::npos, "an RE2 regular expression",
               text);
    }

    const Json& root_;
    const Json* current_ = &root_;
    std::string_view file_;
    JsonSchema::Compiled& whole_;
    std::vector<const Json*> found_;  // by place
    std::map<const Json*, std::size_t> places_;
};

}  // namespace

const char* json_fault(std::string_view payload) {
    if (const char* why = scan_fault(payload)) return why;
    return Json::accept(payload) ? nullptr : kNotJson;
}

Result<JsonSchema> JsonSchema::parse(std::string_view bytes, std::string_view file) {
    const Result<std::string> text = decode_text(bytes, file);
    if (!text) return text.error();
    if (const Status syntax = check_json(*text, file); !syntax.ok()) return syntax.error();
    Json root = Json::parse(*text);
    mend_numbers(root);
    if (members(root) != members_written(*text)) {
        return Error{ErrorCode::InvalidArgument,
                     fmt::format("{}: an object has a key twice; remove one of them", file)};
    }
    auto whole = std::make_shared<Compiled>();
    Cutter cutter(root, file, *whole);
    try {
        cutter.run();
    } catch (const std::exception& failure) {
        return Error{ErrorCode::InvalidArgument,
                     fmt::format("{}: in {:.200}: {}", file, cutter.place(), failure.what())};
    }
    return JsonSchema(std::move(whole));
}

std::vector<std::string> JsonSchema::warnings() const {
    return compiled_->warnings.list();
}

const char* JsonSchema::fault(std::string_view payload) const {
    if (const char* why = scan_fault(payload)) return why;
    Json value = Json::parse(payload, nullptr, false);
    if (value.is_discarded()) return kNotJson;
    // One of them would not be checked, and a subscriber may read just that one.
    if (members(value) != members_written(payload)) return "payload has a duplicate JSON key";
    mend_numbers(value);
    budget = {std::min(kStepsMin + kStepsAByte * payload.size(), kStepsMax), 0};
    try {
        return fits(*compiled_, 0, Value(value)) ? nullptr
                                                 : "payload does not match the JSON Schema";
    } catch (const std::length_error&) {
        return "JSON Schema validation exceeded its work limit";
    } catch (const std::runtime_error&) {
        return "payload cannot be validated against the JSON Schema";
    }
}

}  // namespace quorate::broker
