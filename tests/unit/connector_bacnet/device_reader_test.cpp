#include "broker/connector/bacnet/device_reader.h"

#include <algorithm>
#include <map>

#include "tests/unit/catch.h"

namespace quorate::broker::connector::bacnet {
namespace {

using namespace std::chrono_literals;

// Device 1, with the default options. Each value is the instance of the device that answers.
struct OneReader : ReadObserver {
    OneReader() {
        site.devices.emplace_back().instance = 1;
        for (uint32_t number = 0; number < 32; ++number) {
            site.devices[0].points.push_back(number);
            site.points.push_back({{{ObjectType::PositiveIntegerValue, number}}});
        }
    }

    void on_sample(Now /*now*/, std::size_t point, Sample sample) override {
        if (sample.value.ok()) values[point] = gateway::value_text(*sample.value);
    }
    void on_device(Now /*now*/, std::size_t /*device*/, const std::string& /*cause*/) override {}

    [[nodiscard]] Reply answer(const Request& request) const {
        if (request.service == Service::ReadPropertyMultiple && !multiple)
            return {Reply::Kind::Reject};
        Reply reply;
        for (const Reference& each : request.references) {
            if (each.object == silent) return {Reply::Kind::Timeout};
            const uint32_t number =
                each.property == Property::MaxApduLengthAccepted ? 1476 : instance;
            reply.values.emplace_back(
                each.property == Property::ObjectIdentifier
                    ? application_tag(DataType::ObjectIdentifier,
                                      object_bytes({ObjectType::Device, instance}))
                    : application_tag(DataType::Unsigned, unsigned_bytes(number)));
        }
        return reply;
    }
    void ask(bool check = false) {
        const Call call = reader.next(now, 0ms, check);
        const Reply reply = answer(call.request);
        now += reply.answered() ? 1ms : call.hasty ? 400ms : site.timeout;
        reader.on_reply({now, now}, reply);
    }
    void run_until(Milliseconds end) {
        while ((now = std::clamp(reader.due(0ms), now, std::max(now, end))) < end)
            ask();
    }

    Site site;
    DeviceReader reader{site, 0, Backoff({}, 1), *this};
    Milliseconds now{0};
    uint32_t instance = 1;
    bool multiple = true;
    std::optional<ObjectId> silent;
    std::map<std::size_t, std::string> values;
};

TEST_CASE_METHOD(OneReader, "a round of ReadProperty begins with a check, also after a write") {
    multiple = false;
    run_until(5s);
    REQUIRE(values.size() == 32);
    ask(true);
    reader.on_write_ended(now, 0, {});
    run_until(6s);
    values.clear();
    instance = 2;
    run_until(20s);
    CHECK(values.empty());
    CHECK(reader.down());
}

TEST_CASE_METHOD(OneReader, "at the start, a silent object holds up the others for one timeout") {
    silent = site.points[0].reference.object;
    run_until(site.timeout + 5 * 400ms + 100ms);
    CHECK(values.size() == 31);
}

TEST_CASE_METHOD(OneReader, "a silent object that gives its value is recovering before its flags") {
    silent = site.points[0].reference.object;
    run_until(60s);
    silent.reset();
    while (!reader.recovering() && now < 120s)
        run_until(now + 1ms);
    CHECK_FALSE(values.contains(0));
    run_until(now + 100ms);
    CHECK(values.contains(0));
}

}  // namespace
}  // namespace quorate::broker::connector::bacnet
