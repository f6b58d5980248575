#include "broker/ctl/definitions/keys.h"

#include <ranges>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <yaml-cpp/yaml.h>

#include "proto/base/ascii.h"

namespace quorate::ctl {
namespace {

using google::protobuf::FieldDescriptor;
using google::protobuf::Message;

// The field that holds the key's message, if it is a nested one, and the key's own field.
std::pair<const FieldDescriptor*, const FieldDescriptor*> fields_of_key(const Key& key,
                                                                        const Message& entry) {
    const std::string path = key.field;
    const std::size_t dot = path.find('.');
    const FieldDescriptor* first = entry.GetDescriptor()->FindFieldByName(path.substr(0, dot));
    if (dot == std::string::npos) return {nullptr, first};
    return {first, first->message_type()->FindFieldByName(path.substr(dot + 1))};
}

std::string value_of_key(const Key& key, const Message& entry) {
    const auto [outer, field] = fields_of_key(key, entry);
    const Message& in = outer != nullptr ? entry.GetReflection()->GetMessage(entry, outer) : entry;
    const google::protobuf::Reflection& get = *in.GetReflection();
    if (!get.HasField(in, field)) return key.absent != nullptr ? key.absent : "";
    if (field->type() == FieldDescriptor::TYPE_STRING) return get.GetString(in, field);
    if (field->type() == FieldDescriptor::TYPE_BOOL) {
        if (get.GetBool(in, field)) return "true";
        return key.absent != nullptr ? "false" : "";
    }
    const uint64_t number = field->type() == FieldDescriptor::TYPE_UINT32
                                ? get.GetUInt32(in, field)
                                : get.GetUInt64(in, field);
    return number == 0 && key.absent == nullptr ? "" : std::to_string(number);
}

}  // namespace

const ValueType kTextValue{"TEXT", "a single value; put a filter that begins with # in quotes",
                           [](std::string_view) { return std::optional<uint64_t>(0); }};
const ValueType kSwitchValue{"", "true or false", [](std::string_view given) {
                                 const std::string text = lower_case(given);
                                 return text == "true" || text == "false"
                                            ? std::optional<uint64_t>(text == "true")
                                            : std::nullopt;
                             }};

std::string count_limit(const DefinitionKind& kind) {
    return fmt::format("limit of {} {}", fmt::group_digits(kind.count_max), kind.plural);
}

Status add_definition(const DefinitionKind& kind, Definition added, Definitions& out) {
    if (out.size() == kind.count_max)
        return added.error("there are more than the cluster's " + count_limit(kind));
    out.push_back(std::move(added));
    return {};
}

bool set_key(const Key& key, const std::string& text, Message& to) {
    const std::optional<uint64_t> number = key.type->parse(text);
    if (!number) return false;
    const auto [outer, field] = fields_of_key(key, to);
    Message* const in = outer != nullptr ? to.GetReflection()->MutableMessage(&to, outer) : &to;
    const google::protobuf::Reflection& set = *in->GetReflection();
    if (field->type() == FieldDescriptor::TYPE_STRING) {
        set.SetString(in, field, text);
    } else if (field->type() == FieldDescriptor::TYPE_BOOL) {
        set.SetBool(in, field, *number != 0);
    } else if (field->type() == FieldDescriptor::TYPE_UINT32) {
        if (*number > UINT32_MAX) return false;
        set.SetUInt32(in, field, static_cast<uint32_t>(*number));
    } else {
        set.SetUInt64(in, field, *number);
    }
    return true;
}

std::string key_lines(std::span<const Key> keys, const Message& entry) {
    std::string out;
    for (const Key& key : keys) {
        const std::string_view name = key.name;
        const std::string value = value_of_key(key, entry);
        if (!value.empty() && name != "name" && name != "tenant")
            out += fmt::format("{}: {}{}\n", name, value, key.type->unit);
    }
    return out;
}

Status read_entries(const YAML::Node& document, std::string_view file, const EntryFormat& format,
                    Definitions& out) {
    const auto at = [file](const YAML::Node& node) {
        return Definition{"", "", file, static_cast<uint32_t>(node.Mark().line + 1)};
    };
    const char* const section = format.kind.section;
    const YAML::Node list = document[section];
    if (document.size() != 1)
        return at(document).error(fmt::format("expected no other key beside {}", section));
    // An empty list may be half written, and all of its kind would be pruned.
    if (!list.IsSequence() || list.size() == 0)
        return at(document).error(
            fmt::format("{}: expected a list, such as [{}]", section, format.example));
    for (const YAML::Node& entry : list) {
        Definition read = at(entry);
        if (!entry.IsMap())
            return read.error(fmt::format("expected a map, such as {}", format.example));
        format.entry.Clear();
        for (const auto& each : entry) {
            const std::string& name = each.first.Scalar();
            const auto key = std::ranges::find(format.keys, name, &Key::name);
            if (key == format.keys.end())
                return at(each.first)
                    .error(fmt::format(
                        "unknown key \"{:.40}\"; expected {}", name,
                        fmt::join(format.keys | std::views::transform(&Key::name), ", ")));
            if (!each.second.IsScalar() || !set_key(*key, each.second.Scalar(), format.entry))
                return at(each.first)
                    .error(fmt::format("{}: expected {}", name, key->type->expected));
        }
        Result<std::string> name = format.finish();
        if (!name) return read.error(name.error().message);
        read.name = std::move(*name);
        read.text = format.entry.SerializeAsString();
        if (Status added = add_definition(format.kind, std::move(read), out); !added.ok())
            return added;
    }
    return {};
}

}  // namespace quorate::ctl
