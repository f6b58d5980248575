// `topic publish` and `topic search`: the service Messages.
#include <algorithm>
#include <utility>

#include <quorate/v1/diagnostics.pb.h>

#include "broker/ctl/commands/commands.h"
#include "broker/ctl/files.h"

namespace quorate::ctl {
namespace {

constexpr std::size_t kTestPayloadBytesMax = 128U << 10U;
constexpr uint32_t kSearchLimitDefault = 50;

Answer<ExitCode> publish_test_message(AdminClient& client, const Request& request) {
    Answer<std::string> payload = request.mqtt.payload;
    if (!request.file.empty() || request.mqtt.payload == "-")
        payload = read_input(request.file, kTestPayloadBytesMax);
    if (const auto* refusal = std::get_if<Refusal>(&payload)) return *refusal;
    v1::TopicPublishRequest asked;
    asked.set_topic(request.name);
    asked.set_payload(std::get<std::string>(std::move(payload)));
    asked.set_qos(request.mqtt.qos);
    asked.set_retain(request.mqtt.retain);
    v1::TopicPublishReply reply;
    Progress progress(request, "waiting for the acknowledgement");
    if (auto refusal = client.call({"Messages.TopicPublish", {}, {}, {}, &progress}, asked, reply))
        return *refusal;
    std::string line = "published " + counted(asked.payload().size(), "byte");
    if (asked.retain())
        line += asked.payload().empty() ? ", which clears the retained message" : ", retained";
    if (reply.no_subscribers()) line += "; no subscription matched";
    return tell_line(request, reply, line, request.name);
}

// A page may end early, so it asks until the limit is reached or nothing is left.
Answer<ExitCode> search_retained(AdminClient& client, const Request& request) {
    const uint32_t limit = request.clients.limit == 0 ? kSearchLimitDefault : request.clients.limit;
    v1::TopicSearchRequest asked;
    asked.set_text(request.name);
    asked.set_after(request.clients.after);
    v1::TopicSearchReply all;
    do {
        asked.set_limit(limit - static_cast<uint32_t>(all.retained_size()));
        v1::TopicSearchReply page;
        if (auto refusal = client.call({"Messages.TopicSearch"}, asked, page)) return *refusal;
        all.mutable_retained()->MergeFrom(page.retained());
        for (const v1::MissingPart& part : page.missing()) {
            if (std::ranges::count(all.missing(), part.part(), &v1::MissingPart::part) == 0)
                *all.add_missing() = part;
        }
        all.set_next(page.next());
        asked.set_after(page.next());
    } while (!all.next().empty() && static_cast<uint32_t>(all.retained_size()) < limit);
    const ExitCode code =
        tell_list(request, all, {"topic", "qos", "bytes", "seconds_left"}, RowOrder::AsListed);
    if (!request.output.whole() && !all.next().empty())
        remark("there may be more entries; continue with --after " + all.next());
    return code;
}

}  // namespace

void add_topic_message_commands(CommandTable& table) {
    Request& to = table.to;
    table.add(
        "topic search", search_retained,
        "Find retained topics by a part of their name or by a topic filter.",
        "temperature\n'plant/+/state' --limit 500",
        Flag{"TEXT", &to.name, "",
             "A topic filter if it has + or #; otherwise a part of the topic, in any case"},
        Flag{"--limit", &to.clients.limit, "NUMBER", "Maximum number of topics (default: 50)"},
        table.after, table.watch);
    table.add(
        "topic publish", publish_test_message,
        "Publish a test message through the admin API. It needs no MQTT listener or user and "
        "bypasses the ACL; content rules and size limits apply.",
        "plant/7/command stop\nplant/8/state idle --qos 2 --retain", table.topic,
        Flag{"MESSAGE", &to.mqtt.payload, "DATA",
             "The payload of at most 128 KiB, or - for standard input"},
        Flag{"-f,--file", &to.file, "FILE", "Read the payload from a file, or - for standard input",
             check_not_empty, "MESSAGE"},
        Flag{"--qos",
             &to.mqtt.qos,
             "NUMBER",
             "QoS level (default: 1)",
             nullptr,
             nullptr,
             {"0", "1", "2"}},
        Flag{"--retain", &to.mqtt.retain, "",
             "Retain the message; an empty one deletes the retained message"});
}

}  // namespace quorate::ctl
