#include "broker/connector/http/status_rules.h"

#include <algorithm>

namespace quorate::broker::connector {
namespace {

// The headers that only name the message choose nothing.
bool messages_choose_route(const HttpSinkSettings& settings) {
    return !settings.url.constant() || std::ranges::any_of(settings.headers, [](const auto& each) {
        return !each.second.constant() && !each.first.starts_with("Quorate-");
    });
}

}  // namespace

WriteResult::Kind kind_of_status(const HttpSinkSettings& settings, long status) {
    using enum WriteResult::Kind;
    if (status == 413) return TooLarge;
    if (status == 401 && settings.oauth) return Retry;
    if (std::ranges::count(settings.reject_statuses, status) != 0) return Refused;
    // These answer the URL and the headers, which a message can change only through placeholders.
    const WriteResult::Kind by_route = messages_choose_route(settings) ? Unroutable : Retry;
    switch (status) {
        case 401:
        case 405:
            return by_route;
        case 403:
        case 404:
        case 410:
            // A webhook may also mean something that the body names.
            return settings.format == HttpSinkSettings::Format::Influx ? by_route : Unroutable;
        case 408:
        case 504:
            return TimedOut;
        case 423:
        case 429:
        case 507:
            return Deferred;
        case 402:
        case 407:
        case 421:
        case 425:
        case 426:
        case 503:
        case 505:
        case 511:
            return Retry;
        default:
            break;
    }
    if (status < 400) return by_route;
    return status < 500 ? Refused : Failed;
}

WriteResult::Kind kind_of_response(const HttpSinkSettings& settings, const HttpResponse& response) {
    const long status = response.status;
    // Without Retry-After, 409 is also how a server refuses a duplicate, which never passes.
    const bool passes =
        ((status == 403 || status == 409 || status == 413) && response.retry_after.count() > 0) ||
        (status == 500 && settings.format == HttpSinkSettings::Format::Influx &&
         response.body.find("cache-max-memory-size exceeded") != std::string::npos);
    if (passes && std::ranges::count(settings.reject_statuses, status) == 0)
        return WriteResult::Kind::Deferred;
    return kind_of_status(settings, status);
}

}  // namespace quorate::broker::connector
