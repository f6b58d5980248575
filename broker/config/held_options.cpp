#include "broker/config/held_options.h"

#include "broker/config/yaml_loader.h"

namespace quorate::broker {
namespace {

// A rate that is off is so whatever its period.
bool alike(const OptionRow& row, const Config& one, const Config& other) {
    return can_be_set(row) ? value_text(row, one) == value_text(row, other)
                           : same_option(row, one, other);
}

}  // namespace

bool can_be_set(const OptionRow& row) {
    if (row.change != Change::Live || row.path.starts_with("auth.") || row.path == "listeners")
        return false;
    Config any;
    return !std::holds_alternative<std::string*>(row.at(any));
}

Result<std::vector<OptionChange>> HeldOptions::carry_out(const OptionOrder& order,
                                                         Config& running) {
    Config base = running;
    base.resolved_paths = loaded_.resolved_paths;
    std::vector<std::string> unset = order.unset;
    if (order.replace) unset.insert(unset.end(), held_.begin(), held_.end());
    for (const std::string& path : unset) {
        const OptionRow* row = find_option(path);
        if (row == nullptr) return Error{ErrorCode::InvalidArgument, path + ": unknown option"};
        if (holds(*row)) copy_option(*row, loaded_, base);
    }
    ConfigPlaces named;
    auto fresh = changed_config(std::move(base), order.document, order.set, named);
    if (!fresh.ok()) return fresh.error();
    if (fresh->connectors.value != running.connectors.value) {
        return Error{ErrorCode::InvalidArgument,
                     "connectors can only be changed in the configuration file or with quoratectl "
                     "connector put"};
    }
    for (const std::string& path : unset)
        named.emplace(path, "");

    std::vector<OptionChange> changes;
    std::set<std::string_view> held = held_;
    for (const OptionRow& row : option_rows()) {
        if (!named.contains(row.path) || alike(row, running, *fresh)) continue;
        const std::string path(row.path);
        if (!can_be_set(row)) {
            return Error{
                ErrorCode::InvalidArgument,
                path + " can only be changed in the configuration file; see quoratectl explain " +
                    path};
        }
        changes.push_back({path, value_text(row, running), value_text(row, *fresh)});
        held.insert(row.path);
    }
    std::erase_if(
        held, [&](std::string_view path) { return alike(*find_option(path), loaded_, *fresh); });
    if (order.dry_run) return changes;
    for (const OptionChange& each : changes)
        copy_option(*find_option(each.option), *fresh, running);
    held_ = std::move(held);
    return changes;
}

Result<Config> HeldOptions::over(const Config& loaded, const Config& running) {
    Config out = loaded;
    for (const std::string_view path : held_)
        copy_option(*find_option(path), running, out);
    for (const ConfigProblem& problem : check_rules(out)) {
        if (problem.warning) continue;
        return Error{
            ErrorCode::InvalidArgument,
            "conflict with options set by quoratectl config set: " + problem_text(problem, {})};
    }
    loaded_ = loaded;
    // The file has caught up with these.
    std::erase_if(held_,
                  [&](std::string_view path) { return alike(*find_option(path), loaded, out); });
    return out;
}

}  // namespace quorate::broker
