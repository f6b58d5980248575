#include "broker/ctl/definitions/plan.h"

#include <fmt/format.h>

#include "broker/ctl/progress.h"
#include "broker/ctl/replies.h"
#include "broker/ctl/text.h"

namespace quorate::ctl {
namespace {

Outcome call_apply(Plan& plan, const char* method, const google::protobuf::Message& asked) {
    v1::ApplyReply reply;
    if (auto refusal = plan.client.call({method}, asked, reply)) return refusal;
    plan.stage = reply.stage();
    plan.opens.insert(plan.opens.end(), reply.opens().begin(), reply.opens().end());
    for (const v1::ApplyReply::Conflict& each : reply.conflicts())
        plan.conflicts.push_back(fmt::format("{} {}: {}", each.kind(), each.name(), each.why()));
    for (const std::string& warning : reply.warnings())
        remark("warning: " + warning);
    return std::nullopt;
}

Outcome stage_request(Plan& plan, v1::ApplyStageRequest asked) {
    *asked.mutable_stage() = plan.stage;
    asked.set_delete_data(plan.flags.delete_data);
    return call_apply(plan, "Apply.ApplyStage", asked);
}

// Checks everything, and changes nothing.
Outcome compare_kind(Plan& plan, const DefinitionKind& kind) {
    Definitions& all = plan.state.of(kind);
    const std::size_t wanted = all.size();
    // A kind that the files lack is never pruned, but its trial may be of the other kinds.
    if (wanted == 0) return kind.compare(plan, {}, {});
    Listing& stored = plan.stored[&kind];
    if (auto refusal = kind.list(plan, stored)) return refusal;
    std::set<const Listing::Record*> kept;
    for (Definition& each : all) {
        const auto found = stored.records.find(each.name);
        if (found != stored.records.end())
            each.before = (*kept.insert(&found->second).first)->shown;
    }
    for (const auto& [name, record] : stored.records) {
        const bool pruned = plan.flags.prune && record.owner == plan.flags.owner;
        if ((pruned || record.replaced) && !kept.contains(&record))
            all.push_back({.name = name, .change = "removed", .before = record.shown});
    }
    const std::span<Definition> both = all;
    if (auto refusal = kind.compare(plan, both.first(wanted), both.subspan(wanted))) return refusal;
    std::size_t created = 0;
    for (Definition& each : both.first(wanted)) {
        if (each.change.empty() && each.before == each.after) each.change = "unchanged";
        if (each.change.empty()) each.change = each.before.empty() ? "created" : "updated";
        if (each.change == "created") ++created;
    }
    // The server sees one request at a time, and a dry run stages none of them.
    const std::size_t staying = stored.records.size() + stored.unlisted - (all.size() - wanted);
    if (created == 0 || staying + created <= kind.count_max) return std::nullopt;
    return Refusal{ExitCode::Conflict, "the cluster would have more than its " + count_limit(kind)};
}

Outcome compare_kinds(Plan& plan) {
    v1::ClusterStatusReply cluster;
    if (auto refusal = plan.client.call({"Admin.ClusterStatus"}, cluster)) return refusal;
    if (cluster.stale()) return Refusal{ExitCode::Unavailable, kStaleReason};
    for (const DefinitionKind* kind : kKinds) {
        Outcome refusal = compare_kind(plan, *kind);
        if (!refusal) continue;
        if (refusal->code == ExitCode::Unavailable) return refusal;
        // It may have read parts of two states.
        const Outcome overtaken = stage_request(plan, {});
        return overtaken && overtaken->aborted ? overtaken : refusal;
    }
    return std::nullopt;
}

// It sends all definitions, because the unchanged ones get their owner too.
Outcome stage_kind(Plan& plan, const DefinitionKind& kind) {
    Progress progress(plan.request, "");
    const std::span<Definition> all = plan.state.of(kind);
    for (std::size_t done = 0; kind.stage != nullptr && done < all.size();) {
        const auto batch = first_batch(kind, all.subspan(done), {4000, 1U << 20U});
        v1::ApplyStageRequest asked;
        kind.stage(plan, batch, asked);
        if (auto refusal = stage_request(plan, std::move(asked))) {
            if (!refusal->aborted) refusal->text += ". Nothing was applied";
            return refusal;
        }
        done += batch.size();
        progress.update(counted(done, kind.name) + " staged");
    }
    return std::nullopt;
}

}  // namespace

Outcome carry_out(Plan& plan) {
    v1::ApplyBeginRequest options;
    options.set_owner(plan.flags.owner);
    options.set_force(plan.flags.force);
    options.set_dry_run(plan.request.dry_run);
    for (const DefinitionKind* kind : kKinds) {
        Definitions& all = plan.state.of(*kind);
        // What an earlier attempt has found is outdated.
        std::erase_if(all, std::mem_fn(&Definition::removed));
        for (Definition& each : all)
            each = {std::move(each.name), std::move(each.text), each.file, each.line};
        if (plan.flags.prune && !all.empty()) options.add_prunes(kind->name);
    }
    // Before the stored state is read, so that the switch notices any apply since then.
    if (auto refusal = call_apply(plan, "Apply.ApplyBegin", options)) return refusal;
    if (auto refusal = compare_kinds(plan)) return refusal;
    for (const DefinitionKind* kind : kKinds) {
        if (auto refusal = stage_kind(plan, *kind)) return refusal;
    }
    if (plan.stage.conflicts() > 0 && !plan.flags.force)
        plan.stage.mutable_options()->set_dry_run(true);
    *plan.last.mutable_stage() = plan.stage;
    plan.last.set_delete_data(plan.flags.delete_data);
    Outcome refusal = call_apply(plan, "Apply.ApplySwitch", plan.last);
    if (refusal && refusal->code == ExitCode::Unavailable && !plan.request.dry_run)
        refusal->text +=
            ". The cluster has the old state or all of the new one; repeat the command";
    return refusal;
}

std::string line_diff(std::string_view before, std::string_view after) {
    const std::vector<std::string_view> old_lines = split_fields(before, '\n');
    std::set<std::pair<std::string_view, std::size_t>> places;
    for (std::size_t at = 0; at < old_lines.size(); ++at)
        places.emplace(old_lines[at], at);
    std::string out;
    std::string fresh;
    std::size_t next = 0;
    const auto flush = [&](std::size_t until) {
        for (; next < until; ++next) {
            if (!old_lines[next].empty()) out.append("- ").append(old_lines[next]) += '\n';
        }
        out += std::exchange(fresh, {});
    };
    for (const std::string_view line : split_fields(after, '\n')) {
        if (line.empty()) continue;
        const auto same = places.lower_bound({line, next});
        if (same == places.end() || same->first != line) {
            fresh.append("+ ").append(line) += '\n';
        } else {
            flush(same->second);
            ++next;
        }
    }
    flush(old_lines.size());
    return out;
}

std::span<Definition> first_batch(const DefinitionKind& kind, std::span<Definition> all,
                                  BatchLimits limits) {
    std::size_t count = 0;
    std::size_t bytes = 0;
    for (const Definition& each : all) {
        if (count == limits.count || bytes >= limits.bytes ||
            (kind.by_file && each.file != all[0].file))
            break;
        bytes += each.name.size() + each.text.size();
        ++count;
    }
    return all.first(count);
}

}  // namespace quorate::ctl
