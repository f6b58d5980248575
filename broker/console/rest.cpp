#include "broker/console/rest.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <nlohmann/json.hpp>

#include "broker/console/json_text.h"
#include "proto/base/assert.h"
#include "proto/base/hex.h"
#include "proto/base/number.h"
#include "proto/base/text_file.h"

namespace quorate::broker::console {
namespace {

using Json = nlohmann::json;
using Body = RestRoute::Body;
using Arguments = std::map<std::string, std::string>;  // by the names of their parameters

constexpr std::chrono::minutes kListDeadline{10};  // of a stream with all that the cluster has

Error bad_call(std::string message) {
    return {ErrorCode::InvalidArgument, std::move(message)};
}

// Segments are decoded after the split, so a name may have slashes.
std::optional<Arguments> match_path(const RestRoute& route, std::string_view path) {
    const auto wanted = split_fields(route.path, '/');
    const auto given = split_fields(path, '/');
    if (wanted.size() != given.size()) return std::nullopt;
    Arguments out;
    for (std::size_t at = 0; at < given.size(); ++at) {
        if (wanted[at].starts_with('{') && !given[at].empty()) {
            const std::string_view name = wanted[at].substr(1, wanted[at].find_first_of(":}") - 1);
            out.emplace(name, percent_decoded(given[at]));
        } else if (wanted[at] != given[at]) {
            return std::nullopt;
        }
    }
    return out;
}

Status read_query(std::string query, const std::set<std::string>& known, Arguments& out) {
    std::ranges::replace(query.erase(0, 1), '+', ' ');  // without the question mark
    for (const std::string_view pair : split_fields(query, '&')) {
        if (pair.empty()) continue;
        const std::size_t equals = std::min(pair.find('='), pair.size());
        const std::string name = percent_decoded(pair.substr(0, equals));
        if (!known.contains(name)) {
            return bad_call(fmt::format("unknown parameter \"{:.31}\"; this route takes {}{}", name,
                                        known.empty() ? "none" : "", fmt::join(known, ", ")));
        }
        // A flag such as ?dry_run needs no value.
        const std::string_view value = equals < pair.size() ? pair.substr(equals + 1) : "true";
        if (!out.emplace(name, percent_decoded(value)).second)
            return bad_call(fmt::format("the parameter {} is given twice", name));
    }
    return {};
}

// False: the method does not take these fields, or a text in them is not UTF-8.
bool encode_fields(ApiCall& call, const Json& fields) try {
    const Result<std::string> bytes = request_from_json(call.method, fields.dump());
    if (bytes.ok()) call.request += *bytes;  // concatenated messages merge; the last value counts
    return bytes.ok();
} catch (const Json::type_error&) {
    return false;
}

// A method whose list is cut here may be able to leave out the rest. The two further items are that
// of the key itself, and one that shows whether another page follows.
void ask_for_part(ApiCall& call, uint32_t items) {
    static_cast<void>(encode_fields(call, {{"start", call.view.key}, {"limit", items + 2}}));
}

// A cursor is in hexadecimal digits, so that it fits into a URL as it is.
Status read_paging(Arguments& arguments, ApiCall& call) {
    RestView& view = call.view;
    if (arguments.contains("limit") && (!read_number(arguments["limit"], view.limit) ||
                                        view.limit == 0 || view.limit > kPageItemsMax))
        return bad_call(fmt::format("expected a limit from 1 to {}", kPageItemsMax));
    const auto after = decode_hex(arguments["after"]);
    view.key = after.value_or("");
    if (!view.route->key.empty()) ask_for_part(call, view.limit);
    const Json fields{{"limit", view.limit}, {"after", view.key}};
    if (after && (!view.route->key.empty() || encode_fields(call, fields))) return {};
    return bad_call("invalid parameter after: expected the `next` of an earlier page");
}

// Adds the fields that the URL gives. Protobuf also reads numbers and truth values from strings.
Status read_url(const std::string& query, Arguments& arguments, ApiCall& call) {
    const RestRoute& route = *call.view.route;
    const std::vector<RestParameter> parameters = parameters_of(route);
    std::set<std::string> known;
    if (route.body == Body::Page) known = {"after", "limit"};
    for (const RestParameter& each : parameters) {
        if (!each.in_path) known.insert(each.name);
    }
    if (Status read = read_query(query, known, arguments); !read.ok()) return read;
    if (route.body == Body::Item) {
        call.view.key = arguments.begin()->second;
        ask_for_part(call, 0);
        return {};
    }
    for (const RestParameter& each : parameters) {
        if (!arguments.contains(each.name)) continue;
        std::string pointer = "/" + each.field;
        std::ranges::replace(pointer, '.', '/');
        Json field;
        field[Json::json_pointer(pointer)] = arguments[each.name];
        if (!encode_fields(call, field))
            return bad_call(
                fmt::format("{} in the URL has the wrong type or is not UTF-8", each.name));
    }
    return route.body == Body::Page ? read_paging(arguments, call) : Status();
}

Status read_body(const std::string& body, const Arguments& of_url, ApiCall& call) {
    const std::string_view required = call.view.route != nullptr ? call.view.route->required : "";
    if (body.empty() && required.empty()) return {};
    const auto members = read_json_object(body.empty() ? "{}" : body);
    if (!members.ok()) return members.error();
    for (const JsonMember& member : *members) {
        const auto same = of_url.find(member.name);
        if (same != of_url.end() && same->second != member.string)
            return bad_call(fmt::format("the field {} is also given in the URL", same->first));
    }
    const Result<std::string> bytes = request_from_json(call.method, body.empty() ? "{}" : body);
    if (!bytes.ok()) return bytes.error();
    const auto gives_it = [required](const JsonMember& each) {
        return each.name == required && each.string;
    };
    if (!required.empty() && std::ranges::none_of(*members, gives_it))
        return bad_call(fmt::format("the body needs the field {}, which may be empty", required));
    call.request.insert(0, *bytes);
    return {};
}

std::variant<Failure, ApiCall> read_rpc(const Request& request, std::string_view name) {
    std::optional<Method> method = find_method(name, Caller::Rest);
    if (!method) return Failure{Code::NotFound, "no such method; /v1/openapi.json lists them"};
    if (request.method != "POST") return wrong_method("POST");
    if (request.target.size() > request.path().size() + 1)
        return Failure{Code::InvalidArgument, "this route takes no parameters; send a JSON body"};
    if (method->kind == Method::Kind::List) method->deadline = kListDeadline;
    ApiCall call{.method = *method, .caller = Caller::Rest};
    const Status read = read_body(request.body, {}, call);
    if (!read.ok()) return Failure{Code::InvalidArgument, read.error().message};
    return call;
}

// The items stay the text that they are: to parse them would cost more than all else of a page.
struct ListPage {
    std::vector<std::string_view> items;
    std::optional<std::vector<std::string_view>> missing;
    std::string next;
};

std::string string_member(std::span<const std::string_view> object, std::string_view name) {
    const std::string_view value = json_member(object, name);
    return value.empty() ? "" : Json::parse(value).get<std::string>();
}

// Items of a method that does not page are sorted by their key, and cut here.
void cut_by_key(const RestView& view, ListPage& page) {
    std::map<std::string, std::string_view> sorted;
    for (const std::string_view item : std::exchange(page.items, {}))
        sorted[string_member(json_parts(item), view.route->key)] = item;
    if (view.route->body == Body::Item) {
        if (sorted.contains(view.key)) page.items = {sorted[view.key]};
        return;
    }
    auto at = sorted.upper_bound(view.key);
    for (; at != sorted.end() && page.items.size() < view.limit; ++at)
        page.items.push_back(at->second);
    if (at != sorted.end()) page.next = std::prev(at)->first;
}

ListPage page_of(const RestView& view, const std::vector<std::string>& replies) {
    ListPage page;
    for (const std::string& text : replies) {
        const std::vector<std::string_view> reply = json_parts(text);
        const std::string_view items = json_member(reply, view.route->items);
        if (!view.route->key.empty()) {
            page.items.append_range(json_parts(items));
        } else if (items.size() > 2) {
            // Nothing is cut, so the items stay one run of text without their brackets.
            page.items.push_back(items.substr(1, items.size() - 2));
        }
        page.next = string_member(reply, "next");
        const std::string_view missing = json_member(reply, "missing");
        if (missing.empty()) continue;
        if (!page.missing) page.missing.emplace();
        for (const std::string_view each : json_parts(missing)) {
            if (!std::ranges::contains(*page.missing, each)) page.missing->push_back(each);
        }
    }
    if (!view.route->key.empty()) cut_by_key(view, page);
    return page;
}

std::string page_json(const ListPage& page) {
    const std::string missing =
        page.missing ? fmt::format(R"("missing":[{}],)", fmt::join(*page.missing, ",")) : "";
    return fmt::format(R"({{"items":[{}],{}"next":"{}"}})", fmt::join(page.items, ","), missing,
                       encode_hex(page.next));
}

bool says_created(const std::string& text) {
    Json reply = Json::parse(text);
    const auto created = [](const Json& entry) { return entry.value("change", "") == "created"; };
    const Json& entries = reply["connectors"];
    return !reply.value("dry_run", false) &&
           (reply.value("created", false) || std::any_of(entries.begin(), entries.end(), created));
}

}  // namespace

std::variant<Failure, ApiCall> read_rest_call(const Request& request) {
    const std::string path = request.path();
    if (path.starts_with(kRpcPrefix)) return read_rpc(request, path.substr(kRpcPrefix.size()));
    const std::string verb = request.method == "HEAD" ? "GET" : request.method;
    std::vector<std::string_view> allowed;
    for (const RestRoute& route : rest_routes()) {
        std::optional<Arguments> arguments = match_path(route, path.substr(kRestPrefix.size()));
        if (!arguments) continue;
        allowed.push_back(route.verb == "GET" ? "GET, HEAD" : route.verb);
        if (route.verb != verb) continue;
        if (!route.takes_body() && !request.body.empty())
            return Failure{Code::InvalidArgument, "this route takes no body; use parameters"};
        std::optional<Method> method = find_method(route.method, Caller::Rest);
        ASSERT(method, "a route names an unknown method");
        method->kind = Method::Kind::Unary;  // the replies of a stream become one page
        ApiCall call{.method = *method, .caller = Caller::Rest, .view = {&route}};
        Status read = read_url(request.target.substr(path.size()), *arguments, call);
        if (read.ok()) read = read_body(request.body, *arguments, call);
        if (!read.ok()) return Failure{Code::InvalidArgument, read.error().message};
        return call;
    }
    if (!allowed.empty()) return wrong_method(fmt::format("{}", fmt::join(allowed, ", ")));
    return Failure{Code::NotFound,
                   "no such route; /v1/openapi.json lists them, and a slash in a name is %2F"};
}

Response response_of(const RestView& view, std::vector<std::string> replies) try {
    const Body body = view.route != nullptr ? view.route->body : Body::Reply;
    if (body == Body::Empty) return {.status = 204};
    if (body == Body::Page) return {.body = page_json(page_of(view, replies))};
    if (body == Body::Item) {
        const ListPage page = page_of(view, replies);
        if (!page.items.empty()) return {.body = std::string(page.items.front())};
        return response_of(Failure{Code::NotFound, "the list has no entry of this name"});
    }
    Response response{.body = replies.empty() ? "{}" : std::move(replies.front())};
    if (body == Body::Written && says_created(response.body)) response.status = 201;
    return response;
} catch (const Json::exception&) {
    return response_of(Failure{Code::Internal, "cannot convert the reply to JSON"});
}

Failure rest_failure(Failure failure) {
    if (failure.code == Code::FailedPrecondition) failure.special_status = 409;
    const int status = failure.status();
    if (status == 401) failure.headers = "WWW-Authenticate: Bearer realm=\"Quorate\"\r\n";
    if ((status == 429 || status == 503) && failure.headers.empty())
        failure.headers = "Retry-After: 1\r\n";
    return failure;
}

}  // namespace quorate::broker::console
