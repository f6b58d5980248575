#include "broker/ctl/definitions/desired_state.h"

#include <algorithm>
#include <filesystem>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <yaml-cpp/yaml.h>

#include "broker/config/mosquitto/dynamic_security.h"
#include "broker/config/yaml_document.h"
#include "broker/ctl/definitions/apply_directory.h"
#include "broker/ctl/definitions/users.h"
#include "broker/ctl/files.h"
#include "broker/ctl/replies.h"
#include "broker/ctl/text.h"
#include "proto/base/ascii.h"

namespace quorate::ctl {
namespace {

namespace fs = std::filesystem;

// Twice what the most tenants have with all their keys. A value takes about 500 bytes of memory.
constexpr std::size_t kDocumentValuesMax = 2'000'000;
constexpr const char* kIgnoreHint = "; name it in .quorateignore if it is not meant for apply";

Error file_problem(std::string_view file, std::string_view cause) {
    return {ErrorCode::InvalidArgument, fmt::format("{}: {}", file, cause)};
}

bool is_document(const fs::path& path) {
    return std::set<fs::path>{".yaml", ".yml", ".json", ".acl"}.contains(path.extension());
}

bool is_password_file(const fs::path& path) {
    const std::string ending = path.extension();
    const bool named = path.stem() == "users" || path.stem() == "passwd" ||
                       path.parent_path().filename() == "users";
    return ending == ".users" || ending == ".passwd" ||
           (named && (ending.empty() || ending == ".txt"));
}

// The default ignore list. It holds only for a file that could not be read anyway.
bool is_repository_file(const std::string& file) {
    const fs::path name = fs::path(lower_case(file.substr(0, file.find_last_not_of('~') + 1)));
    const fs::path stem = name.stem();
    if (stem == "kustomization") return is_document(name);
    if (std::set<fs::path>{"readme", "license", "codeowners"}.contains(stem))
        return std::set<fs::path>{"", ".md", ".txt", ".rst"}.contains(name.extension());
    return name.extension() == ".md" && !is_document(stem) &&
           !is_password_file(name.parent_path() / stem);
}

// Queue rules and content rules are under the key `rules` too. Null for any other list: one whose
// keys are misspelt must be refused.
const char* option_for(const YAML::Node& rules) {
    const char* option = nullptr;
    for (const YAML::Node& rule : rules.IsSequence() ? rules : YAML::Node()) {
        const auto has = [&rule](std::initializer_list<const char*> keys) {
            return rule.IsMap() && std::ranges::any_of(keys, [&rule](const char* key) {
                       return rule[key].IsDefined();
                   });
        };
        const bool queue =
            has({"max_queued_messages", "max_queued_bytes", "queue_full", "max_total_queued_bytes",
                 "publish_rate", "publish_bytes", "history_readers"});
        const bool content =
            has({"max_size", "text", "json", "json_schema", "protobuf", "sparkplug", "forbid"});
        if (has({"allow", "deny"}) || !(queue || content)) return nullptr;
        option = queue ? "mqtt.queue_rules" : "mqtt.content_rules";
    }
    return option;
}

// "acl--eu--acme" for eu/acme/acl.yaml. It sorts right behind "acl", so a list that gets this name
// keeps its place among the others.
std::string qualified_name(const fs::path& file) {
    std::string name = file.stem();
    for (const fs::path& level : file.parent_path()) {
        name += "--";
        for (const char c : level.string())
            name +=
                std::isalnum(static_cast<unsigned char>(c)) != 0 || c == '-' || c == '.' ? c : '_';
    }
    return name;
}

// The first kind whose section `has` finds, or null.
const DefinitionKind* find_kind(const auto& has) {
    const auto found = std::ranges::find_if(kKinds, [&has](const DefinitionKind* kind) {
        return kind->section != nullptr && has(*kind);
    });
    return found != kKinds.end() ? *found : nullptr;
}

Error too_large(std::string_view file) {
    std::vector<std::string> limits;
    for (const DefinitionKind* kind : kKinds) {
        if (kind->section != nullptr)
            limits.push_back(human_bytes(kind->file_bytes_max) + " for " + kind->plural);
    }
    return file_problem(file, fmt::format("it is larger than the limit of {}{}",
                                          fmt::join(limits, ", "), kIgnoreHint));
}

// Asked while a file is parsed, so that one with too many entries is never held as a tree.
std::string too_many_entries(std::string_view key, std::size_t entries) {
    // The entries of an ACL list are its rules.
    const DefinitionKind* kind = find_kind(
        [key](const DefinitionKind& each) { return each.section == key && each.read != nullptr; });
    return kind != nullptr && entries > kind->count_max
               ? "there are more than the cluster's " + count_limit(*kind)
               : "";
}

Status sort_and_check(const DefinitionKind& kind, Definitions& all) {
    // The check spares most files of users a sort, which would take memory for a copy.
    if (!std::ranges::is_sorted(all, {}, &Definition::name))
        std::ranges::stable_sort(all, {}, &Definition::name);
    if (const auto twice = std::ranges::adjacent_find(all, {}, &Definition::name);
        twice != all.end())
        return twice[1].error(fmt::format("{} \"{}\" has the same name as the one at {}:{}",
                                          kind.name, twice->name, twice->file, twice->line));
    if (kind.by_file && !std::ranges::is_sorted(all, {}, &Definition::file))
        std::ranges::stable_sort(all, {}, &Definition::file);
    return kind.check != nullptr ? kind.check(all) : Status();
}

class StateReader {
  public:
    explicit StateReader(DesiredState& out) : out_(out) {}

    void skip(const std::string& file, std::string_view why) {
        if (!is_repository_file(file)) out_.unread.push_back(file_problem(file, why).message);
    }

    Status add_file(const std::string& file) {
        const fs::path path = lower_case(file);
        if (is_document(path)) return add_document(file);
        if (!is_password_file(path)) {
            skip(file, "expected *.yaml, *.json or *.users");
            return {};
        }
        const Result<std::string> bytes = read_file_bytes(file, kUsers.file_bytes_max);
        if (!bytes) return bytes.error();
        const std::size_t before = out_.of(kUsers).size();
        if (Status read = read_user_lines(*bytes, keep(file), out_.of(kUsers)); !read.ok())
            return read;
        // It may be half written, and its users would be pruned.
        return out_.of(kUsers).size() > before
                   ? Status()
                   : file_problem(file, "the file has no users; remove it if that is meant");
    }

    // A list is named after its file, and also after its directories if another has that name.
    Status name_lists(const fs::path& root) {
        std::map<fs::path, int> uses;
        for (const ListFile& each : list_files_)
            ++uses[each.path.stem()];
        for (const ListFile& each : list_files_) {
            const std::string base = uses[each.path.stem()] > 1
                                         ? qualified_name(each.path.lexically_relative(root))
                                         : each.path.stem().string();
            for (std::size_t at = 0; at < each.parts.size(); ++at) {
                Definition list{escaped(part_name(base, at)), each.parts[at], keep(each.path), 1};
                if (Status added = add_definition(kAclLists, std::move(list), out_.of(kAclLists));
                    !added.ok())
                    return added;
            }
            for (std::size_t at = each.parts.size(); at < each.parts_max; ++at)
                out_.surplus_lists.insert(part_name(base, at));
            add_other_names(each);
        }
        for (const Definition& list : out_.of(kAclLists))
            out_.former_lists.erase(list.name);
        return {};
    }

  private:
    struct ListFile {
        fs::path path;
        std::vector<std::string> parts;
        std::size_t parts_max = 1;
    };

    static std::string part_name(const std::string& base, std::size_t at) {
        return at == 0 ? base : fmt::format("{}-part-{:02}", base, at + 1);
    }

    // Those that the file had beside other files, or below another root.
    void add_other_names(const ListFile& file) {
        std::error_code unknown;
        const fs::path whole = fs::absolute(file.path, unknown).lexically_normal();
        for (fs::path root = whole; root.has_relative_path();) {
            root = root.parent_path();
            out_.former_lists.insert(qualified_name(whole.lexically_relative(root)));
        }
    }

    std::string_view keep(const std::string& file) { return *out_.files.insert(file).first; }

    Status add_dynamic_security(const std::string& file) {
        using broker::mosquitto_conf::RulesBy;
        const Result<std::string> bytes = read_file_bytes(file, kUsers.file_bytes_max);
        if (!bytes) return bytes.error();
        const auto read = read_dynamic_security(*bytes, file, RulesBy::Group);
        if (!read) return read.error();
        for (const std::string& warning : read->warnings)
            remark("warning: " + warning);
        for (const UserLine& user : read->users) {
            const uint32_t line = read->lines.at(user.name);
            if (user.name.find(':') != std::string::npos)
                return TextLine{file, line, {}}.error(
                    "a cluster user cannot have a colon in its name: " + user.name);
            if (Status added = add_definition(kUsers, {user.name, user.entry, keep(file), line},
                                              out_.of(kUsers));
                !added.ok())
                return added;
        }
        list_files_.push_back({keep(file), read->lists, kAclLists.count_max});
        return {};
    }

    // Parsing takes about 70 bytes of memory for each byte of YAML, so the size comes first.
    Status add_document(const std::string& file) {
        const InputFile in(std::fopen(file.c_str(), "re"), &std::fclose);
        if (!in) return Error{ErrorCode::Io, file_error(file).text};
        std::string start(512, '\0');
        start.resize(std::fread(start.data(), 1, start.size(), in.get()));
        if (broker::mosquitto_conf::is_dynamic_security(start)) return add_dynamic_security(file);
        std::size_t bytes_max = 0;
        for (const DefinitionKind* kind : kKinds)
            bytes_max = std::max(bytes_max, kind->section != nullptr ? kind->file_bytes_max : 0);
        const Result<std::string> bytes = read_file_bytes(file, 2 * bytes_max);  // UTF-16
        if (!bytes) return bytes.error().code == ErrorCode::Io ? bytes.error() : too_large(file);
        const Result<std::string> text = utf8_text(*bytes, file);
        if (!text) return text.error();
        const auto fits = [&text](const DefinitionKind& kind) {
            return text->size() <= kind.file_bytes_max;
        };
        const auto may_be = [&](const DefinitionKind& kind) {
            return fits(kind) && text->contains(kind.section);
        };
        if (!fits(kAclLists) && find_kind(may_be) == nullptr) return too_large(file);
        const Result<YAML::Node> root =
            broker::read_yaml({*text, file, true, kDocumentValuesMax, too_many_entries});
        if (!root) return root.error();
        const auto has = [&root](const char* key) { return root->IsMap() && (*root)[key]; };
        const DefinitionKind* kind =
            find_kind([&has](const DefinitionKind& each) { return has(each.section); });
        if (has("apiVersion") || (kind == nullptr && is_repository_file(file))) {
            skip(file, "it is a Kubernetes manifest");
            return {};
        }
        if (kind == nullptr)
            return file_problem(
                file,
                fmt::format(
                    "expected the key rules, for an ACL list, or connectors or tenants or queues{}",
                    kIgnoreHint));
        if (const char* option = kind == &kAclLists ? option_for((*root)["rules"]) : nullptr) {
            remark(fmt::format("warning: {} is skipped; the nodes read such rules from {}", file,
                               option));
            return {};
        }
        if (!fits(*kind)) return too_large(file);
        if (kind != &kAclLists) return kind->read(*root, {"", *text, keep(file)}, out_.of(*kind));
        list_files_.push_back({keep(file), {*text}});
        return {};
    }

    DesiredState& out_;
    std::vector<ListFile> list_files_;
};

}  // namespace

Status read_desired_state(const std::string& path, const std::vector<std::string>& ignored,
                          DesiredState& out) {
    std::error_code unknown;
    const Result<DirectoryEntries> entries = fs::is_regular_file(path, unknown)
                                                 ? DirectoryEntries{{path, ""}}
                                                 : list_apply_directory(path, ignored);
    if (!entries) return entries.error();
    StateReader reader(out);
    for (const auto& [file, obstacle] : *entries) {
        if (!obstacle.empty()) {
            out.unread.push_back(file_problem(file, obstacle).message);
        } else if (Status added = reader.add_file(file); !added.ok()) {
            return added;
        }
    }
    if (Status named = reader.name_lists(path); !named.ok()) return named;
    if (std::ranges::all_of(kKinds,
                            [&out](const DefinitionKind* kind) { return out.of(*kind).empty(); }))
        return file_problem(path,
                            "it has no users, ACL lists or connectors, and no tenants or queues" +
                                (out.unread.empty() ? "" : "; skipped " + out.unread.front()));
    for (const DefinitionKind* kind : kKinds) {
        if (Status valid = sort_and_check(*kind, out.of(*kind)); !valid.ok()) return valid;
    }
    return {};
}

}  // namespace quorate::ctl
