#include "broker/inspect/connector_tester.h"

#include <algorithm>
#include <utility>

#include <quorate/v1/connectors.pb.h>

#include <fmt/format.h>

#include "broker/connector/api/crash_scope.h"
#include "broker/connector/api/dead_letter.h"
#include "broker/connector/definition/definition.h"
#include "broker/connector/kinds/kinds.h"

namespace quorate::broker {
namespace {

// Holds what a gateway says of its bad points and of those that it has not checked.
constexpr std::size_t kTestDetailBytesMax = 2048;
constexpr std::size_t kTestCertificateBytesMax = std::size_t{64} << 10U;

std::string test_detail(const std::string& text) {
    return connector::printable(text, kTestDetailBytesMax) +
           (text.size() > kTestDetailBytesMax ? "..." : "");
}

// A part of a certificate would be of no use, so it is shown whole or not at all.
bool is_showable_pem(const std::string& text) {
    return text.size() <= kTestCertificateBytesMax &&
           std::ranges::all_of(text, [](char c) { return c == '\n' || (c >= ' ' && c <= '~'); });
}

v1::ConnectorTestReply test_answer(const connector::Definition& definition, NodeId self,
                                   const connector::TestReport& report) {
    const Result<std::string>& found = report.found;
    v1::ConnectorTestReply out;
    v1::ConnectorTestReply::Entry& result = *out.add_results();
    result.set_name(definition.settings.name);
    result.set_node(self.value());
    result.set_ok(found.ok());
    std::string detail = test_detail(found.ok() ? *found : found.error().message);
    for (const std::string& warning : definition.warnings)
        detail += "; warning: " + test_detail(warning);
    result.set_detail(detail);
    if (is_showable_pem(report.untrusted_certificate))
        result.set_untrusted_certificate(report.untrusted_certificate);
    return out;
}

}  // namespace

void ConnectorTester::start(std::string text, NodeId self,
                            const cluster::ReplyTo<v1::ConnectorTestReply>& reply) {
    std::unique_lock lock(mutex_);
    jobs_.remove_if([](const Job& job) {
        return job.done.wait_for(std::chrono::seconds(0)) == std::future_status::ready;
    });
    if (stopped_ || jobs_.size() >= kTestsMax) {
        lock.unlock();
        return reply(Error{ErrorCode::Unavailable, "too many connector tests at once; try again"});
    }
    Job& job = jobs_.emplace_back();
    try {
        job.done =
            std::async(std::launch::async, [this, &job, text = std::move(text), self, reply] {
                run(text, self, job.interrupt, reply);
            });
    } catch (const std::system_error&) {
        jobs_.pop_back();
        lock.unlock();
        reply(Error{ErrorCode::Unavailable, "cannot start a thread for the test"});
    }
}

void ConnectorTester::run(const std::string& text, NodeId self, connector::Interrupt& interrupt,
                          const cluster::ReplyTo<v1::ConnectorTestReply>& reply) const {
    const auto read = connector::read_definitions(
        {.bytes = text, .file = "definition", .needs_points = false}, connector::all_kinds());
    if (!read.ok()) return reply(read.error());
    if (read->size() != 1)
        return reply(Error{ErrorCode::InvalidArgument, "expected one connector"});
    const connector::Definition& definition = read->front();
    auto found = std::async(std::launch::async, [&] {
        const connector::CrashScope scope(definition.settings.name);
        return definition.driver->report_test(secrets_, interrupt);
    });
    if (found.wait_for(kWithin) == std::future_status::ready)
        return reply(test_answer(definition, self, found.get()));
    // The driver may take another second, which the answer does not wait for.
    interrupt.request();
    const Error late{
        ErrorCode::Unavailable,
        fmt::format("{} did not answer within {} s", definition.driver->target(), kWithin.count())};
    reply(test_answer(definition, self, {late}));
}

void ConnectorTester::stop() {
    const std::lock_guard lock(mutex_);
    stopped_ = true;
    for (Job& job : jobs_)
        job.interrupt.request();
    jobs_.clear();
}

}  // namespace quorate::broker
