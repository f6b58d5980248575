// Definitions that are a list of flat entries, such as `queues: [{name: jobs, filter: jobs/#}]`.
// One Key gives a setting its place in a file, its flag, its field of the request and its line of
// a diff.
//
// Thread: any; pure functions. Errors: InvalidArgument with file and line.
#pragma once

#include <functional>

#include "broker/ctl/definitions/kind.h"

namespace quorate::ctl {

struct ValueType {
    const char* placeholder;  // in help
    const char* expected;
    // A text gives 0 if it is valid, and a switch 0 or 1.
    std::optional<uint64_t> (*parse)(std::string_view text);
    const char* unit = "";  // in a diff
};
extern const ValueType kTextValue;
extern const ValueType kSwitchValue;

struct Key {
    const char* name;   // in a file; with hyphens it is the flag
    const char* field;  // of the request: `prefix`, or `quotas.sessions` in a nested message
    const ValueType* type;
    const char* about = nullptr;  // the help of its flag; null: it has none
    // What a diff shows if the field is absent. Empty: no line. Null: none for 0 and false either.
    const char* absent = nullptr;
    const char* off_flag = nullptr;  // of a switch
    const char* off_about = nullptr;
    const char* choices = "";  // of its flag, separated by spaces
};

// Returns false if the text is not what `key.type` expects.
[[nodiscard]] bool set_key(const Key& key, const std::string& text, google::protobuf::Message& to);
// A line for each key but `name` and `tenant`.
[[nodiscard]] std::string key_lines(std::span<const Key> keys,
                                    const google::protobuf::Message& entry);

struct EntryFormat {
    const DefinitionKind& kind;
    std::span<const Key> keys;
    const char* example;
    google::protobuf::Message& entry;  // which each entry is read into
    // Completes `entry`, and returns its name or what is wrong.
    std::function<Result<std::string>()> finish;
};
// The text of each definition is its encoded entry.
[[nodiscard]] Status read_entries(const YAML::Node& document, std::string_view file,
                                  const EntryFormat& format, Definitions& out);

template <typename Entry>
[[nodiscard]] Entry entry_of(const Definition& definition) {
    Entry entry;
    (void)entry.ParseFromString(definition.text);
    return entry;
}

}  // namespace quorate::ctl
