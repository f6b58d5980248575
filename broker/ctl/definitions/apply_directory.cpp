#include "broker/ctl/definitions/apply_directory.h"

#include <algorithm>
#include <filesystem>
#include <set>

#include <fnmatch.h>

#include "proto/base/text_file.h"

namespace quorate::ctl {
namespace {

namespace fs = std::filesystem;

constexpr std::size_t kIgnoreBytesMax = 64U << 10U;

struct IgnorePattern {
    fs::path base;  // the directory of its list
    std::string text;

    // As in git, a pattern with a slash is a path below `base`, and any other is a name.
    [[nodiscard]] bool matches(const fs::path& path, bool directory) const {
        std::string glob = text;
        if (glob.ends_with('/') && !directory) return false;
        if (glob.ends_with('/')) glob.pop_back();
        const bool is_path = glob.find('/') != std::string::npos;
        if (glob.starts_with("./")) glob.erase(0, 1);
        if (is_path && !glob.starts_with('/') && !glob.starts_with("**")) glob.insert(0, "/");
        const fs::path subject = is_path ? "/" / path.lexically_relative(base) : path.filename();
        const int flags = glob.find("**") == std::string::npos ? FNM_PATHNAME : 0;
        return ::fnmatch(glob.c_str(), subject.c_str(), flags) == 0;
    }
};

Status read_ignore_list(const fs::path& directory, std::vector<IgnorePattern>& patterns) {
    const std::string file = directory / ".quorateignore";
    std::error_code unknown;
    if (!fs::exists(fs::symlink_status(file, unknown))) return {};
    if (!fs::is_regular_file(file, unknown))
        return Error{ErrorCode::InvalidArgument, file + ": it is not a regular file"};
    const Result<std::string> bytes = read_file_bytes(file, kIgnoreBytesMax);
    if (!bytes) return bytes.error();
    return for_each_line(*bytes, file, [&](const TextLine& line) -> Status {
        if (line.text.starts_with('!')) return line.error("a pattern cannot be negated with !");
        const std::size_t comment = std::min(line.text.find(" #"), line.text.find("\t#"));
        patterns.push_back({directory, std::string(trim_blanks(line.text.substr(0, comment)))});
        return {};
    });
}

// `visited` has the directories so far, without links in their paths.
Status walk(const fs::path& directory, std::vector<IgnorePattern> patterns,
            std::set<fs::path>& visited, DirectoryEntries& entries) {
    std::error_code failure;
    const std::string parent = *visited.insert(fs::canonical(directory, failure)).first;
    std::set<fs::path> paths;
    for (fs::directory_iterator at(directory, failure), end; !failure && at != end;
         at.increment(failure)) {
        // Those of git and of a mounted ConfigMap are hidden.
        if (!at->path().filename().string().starts_with('.')) paths.insert(at->path());
    }
    if (failure) entries[directory] = failure.message();
    if (Status read = read_ignore_list(directory, patterns); !read.ok()) return read;
    for (const fs::path& path : paths) {
        const std::string name = path;
        const fs::file_status status = fs::status(name, failure);
        const auto names_it = [&](const auto& each) {
            return each.matches(name, is_directory(status));
        };
        if (std::ranges::any_of(patterns, names_it)) continue;
        if (name.ends_with('~')) {
            if (!fs::exists(name.substr(0, name.size() - 1), failure))
                entries[name] = "it is named like a backup, but its original is missing";
        } else if (failure) {
            entries[name] = "cannot read it: " + failure.message();
        } else if (!is_directory(status)) {
            entries[name] = is_regular_file(status) ? "" : "it is not a regular file";
        } else if (const fs::path real = fs::canonical(name, failure);
                   visited.contains(real) || parent.starts_with((real / "").string())) {
            entries[name] = "a link leads to this directory a second time";
        } else if (Status walked = walk(name, patterns, visited, entries); !walked.ok()) {
            return walked;
        }
    }
    return {};
}

}  // namespace

Result<DirectoryEntries> list_apply_directory(const std::string& directory,
                                              const std::vector<std::string>& ignored) {
    std::vector<IgnorePattern> patterns;
    const std::string prefix = fs::path(directory) / "";
    for (const std::string& text : ignored) {
        patterns.push_back({directory, text});
        // A whole path is what a message shows and a shell completes.
        if (text.starts_with(prefix))
            patterns.push_back({directory, text.substr(prefix.size() - 1)});
    }
    std::set<fs::path> visited;
    DirectoryEntries found;
    if (Status walked = walk(directory, patterns, visited, found); !walked.ok())
        return walked.error();
    if (!found.contains(directory)) return found;
    return Error{ErrorCode::InvalidArgument, directory + ": " + found[directory]};
}

}  // namespace quorate::ctl
