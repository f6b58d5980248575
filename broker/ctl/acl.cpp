#include "broker/ctl/acl.h"

#include <cstdio>
#include <optional>
#include <string>

#include <fmt/format.h>

#include "broker/ctl/output.h"

namespace quorate::ctl {
namespace {

constexpr std::size_t kBytesMax = 256U << 10;  // of a list

ExitCode told(const std::optional<Refusal>& refusal) {
    if (!refusal) return ExitCode::Ok;
    fmt::print(stderr, "quoratectl: {}\n", refusal->text);
    return refusal->code;
}

// All of standard input; one byte more than is allowed, if there is more.
std::string read_list() {
    std::string text(kBytesMax + 1, '\0');
    text.resize(std::fread(text.data(), 1, text.size(), stdin));
    return text;
}

ExitCode change_list(AdminClient& client, const Request& request,
                     const std::optional<std::string>& text) {
    const auto answer = client.change_rules(request, text);
    if (const auto* refusal = std::get_if<Refusal>(&answer)) return told(*refusal);
    const auto& impact = std::get<AclImpact>(answer);
    if (request.quiet || (impact.subscriptions == 0 && !request.dry_run)) return ExitCode::Ok;
    fmt::print(stderr, "quoratectl: this {} {}{} subscription{} of {} connected client{}{}\n",
               request.dry_run ? "would end" : "ended", impact.counted_all ? "" : "at least ",
               impact.subscriptions, impact.subscriptions == 1 ? "" : "s", impact.clients,
               impact.clients == 1 ? "" : "s",
               impact.subscriptions == 0
                   ? ""
                   : ". Undoing the change does not restore them: MQTT 5 clients are disconnected, "
                     "MQTT 3 clients are not told and must subscribe again");
    return ExitCode::Ok;
}

ExitCode put(AdminClient& client, const Request& request) {
    const std::string text = read_list();
    if (text.size() > kBytesMax) {
        return told(Refusal{ExitCode::Usage, "expected at most 256 KiB on standard input"});
    }
    return change_list(client, request, text);
}

ExitCode get(AdminClient& client, const Request& request) {
    const auto text = client.rules(request.name, request.timeout);
    if (const auto* refusal = std::get_if<Refusal>(&text)) return told(*refusal);
    fmt::print("{}", std::get<std::string>(text));
    return ExitCode::Ok;
}

ExitCode test(AdminClient& client, const Request& request) {
    const auto answer = client.test_rules(request.words, request.timeout);
    if (const auto* refusal = std::get_if<Refusal>(&answer)) return told(*refusal);
    const auto& verdict = std::get<AclVerdict>(answer);
    fmt::print("{}", shown(verdict, request.output));
    return verdict.allowed ? ExitCode::Ok : ExitCode::Failure;
}

}  // namespace

ExitCode answer_acl(AdminClient& client, const Request& request) {
    switch (request.verb) {
        case Verb::AclGet:
            return get(client, request);
        case Verb::AclPut:
            return put(client, request);
        case Verb::AclTest:
            return test(client, request);
        default:
            return change_list(client, request, std::nullopt);
    }
}

}  // namespace quorate::ctl
