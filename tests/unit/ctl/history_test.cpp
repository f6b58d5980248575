#include <functional>

#include <quorate/v1/histories.pb.h>

#include <nlohmann/json.hpp>

#include "broker/ctl/history_output.h"
#include "broker/ctl/history_pages.h"
#include "tests/unit/catch.h"

namespace quorate::ctl {
namespace {

// Positions are plain numbers. Every tenth message matches, and a page scans seven, so some pages
// are empty. Each request finds five more messages recorded.
struct GrowingHistory {
    std::optional<Refusal> operator()(const v1::HistoryReadRequest& asked,
                                      v1::HistoryReadReply& page) {
        page.Clear();
        if (++calls % fail_every == 0) return Refusal{ExitCode::Unavailable, "no leader"};
        const v1::HistoryRange& range = asked.range();
        if (range.since() == "1h") ++relative_times;
        int after = range.after().empty() ? 0 : std::stoi(range.after());
        int through = range.through().empty() ? newest : std::stoi(range.through());
        for (int scanned = 0; scanned < 7 && after < through &&
                              static_cast<uint32_t>(page.messages_size()) < asked.limit();
             ++scanned) {
            const int number = asked.newest_first() ? through-- : ++after;
            if (number % 10 == 0) page.add_messages()->set_position(std::to_string(number));
        }
        page.set_next(std::to_string(asked.newest_first() ? through : after));
        page.set_complete(after == through);
        page.set_newest(std::to_string(newest));
        if (!range.since().empty()) page.set_since("2027-03-02T00:00:00.000Z");
        newest += 5;
        return std::nullopt;
    }

    int newest = 45;
    int fail_every = 1000;
    int calls = 0;
    int relative_times = 0;
};

std::string positions_read(HistoryPages& pages) {
    std::string out;
    for (v1::HistoryReadReply page; !pages.done();) {
        if (pages.read(page)) continue;
        for (const v1::RecordedMessage& message : page.messages())
            out += message.position() + " ";
    }
    return out;
}

TEST_CASE("a read passes empty pages and failures, and ends although the history grows", "[ctl]") {
    GrowingHistory history;
    history.fail_every = 2;
    HistorySelection selection;
    selection.since = "1h";
    HistoryPages pages(std::ref(history), selection, {});
    CHECK(positions_read(pages) == "10 20 30 40 ");
    CHECK(pages.next() == "45");
    CHECK_FALSE(pages.cut_short());
    CHECK(history.relative_times == 1);
}

TEST_CASE("a followed history is read beyond its end, up to the limit", "[ctl]") {
    GrowingHistory history;
    HistoryPages pages(std::ref(history), {}, {6, true, true});
    CHECK(positions_read(pages) == "10 20 30 40 50 60 ");
    CHECK(pages.next() == "60");
    CHECK(pages.cut_short());
}

TEST_CASE("the last messages are those of the moment of the first request", "[ctl]") {
    const auto last = [](uint64_t count) {
        GrowingHistory history;
        HistorySelection selection;
        selection.last = count;
        REQUIRE_FALSE(pin_selection(std::ref(history), selection).has_value());
        HistoryPages pages(std::ref(history), selection, {});
        return positions_read(pages);
    };
    CHECK(last(1) == "40 ");
    CHECK(last(3) == "20 30 40 ");
    CHECK(last(9) == "10 20 30 40 ");
}

v1::HistoryReadReply page_with(const std::vector<std::string>& topics) {
    v1::HistoryReadReply page;
    for (const std::string& topic : topics) {
        v1::RecordedMessage& message = *page.add_messages();
        message.set_topic(topic);
        message.set_payload("=1\n\x1b\xff");
        message.add_user_properties()->set_name("line\nbreak");
    }
    page.set_next("9");
    return page;
}

std::string printed_in_pages(const Request& request) {
    HistoryOutput output(request);
    std::string out;
    for (const auto& page : {page_with({}), page_with({"a/longer/one", "b"}), page_with({"c"})})
        out += output.add(page);
    return out + output.finish("9");
}

TEST_CASE("pages add up to the document that all their messages would make", "[ctl]") {
    const Json whole{{"messages", message_json(page_with({"a/longer/one", "b", "c"}))["messages"]},
                     {"next", "9"}};
    std::vector<Output> forms{OutputForm::Json, OutputForm::Yaml};
    for (const char* path : {"{.messages[*].topic}", "{.messages[-1].topic}", "{.next}"})
        forms.emplace_back(OutputForm::Path).path = *parse_json_path(path);
    for (const Output& form : forms) {
        Request request;
        request.output = form;
        CHECK(printed_in_pages(request) == shown_json(whole, {}, form, true));
    }
    Request request;
    request.output = OutputForm::Json;
    CHECK(Json::parse(HistoryOutput(request).finish("9")).dump() ==
          R"({"messages":[],"next":"9"})");
}

TEST_CASE("pages share one header and their columns, and payloads stay text", "[ctl]") {
    Request request;
    CHECK(printed_in_pages(request) ==
          "TIME  TOPIC         QOS  SENDER  SIZE  PAYLOAD\n"
          "-     a/longer/one  0    -       0     =1\\n\\x1b\\xff\n"
          "-     b             0    -       0     =1\\n\\x1b\\xff\n"
          "-     c             0    -       0     =1\\n\\x1b\\xff\n");
    request.output = OutputForm::Csv;
    CHECK(printed_in_pages(request).ends_with("-,-,c,0,no,-,-,0,no,'=1\\n\\x1b\\xff\r\n"));
}

}  // namespace
}  // namespace quorate::ctl
