#include "broker/inspect/connector_browser.h"

#include <algorithm>
#include <utility>

#include <quorate/v1/connectors.pb.h>
#include <quorate/v1/inspect.pb.h>

#include <fmt/format.h>

#include "broker/connector/api/crash_scope.h"
#include "broker/connector/api/dead_letter.h"
#include "broker/connector/definition/definition.h"
#include "broker/inspect/browse_reply.h"
#include "proto/base/environment.h"

namespace quorate::broker {
namespace {

constexpr std::size_t kBrowseFailureBytesMax = 1500;

Error browsing_stopped() {
    return {ErrorCode::Unavailable, "the node is shutting down"};
}

}  // namespace

void ConnectorBrowser::ask(const v1::ConnectorBrowseQuestion& question,
                           const cluster::ReplyTo<v1::ConnectorBrowsePart>& reply) {
    std::unique_lock lock(mutex_);
    const Result<bool> taken = admit(question, reply);
    lock.unlock();
    changed_.notify_all();
    if (!taken.ok()) return reply(taken.error());
    if (!*taken) reply(v1::ConnectorBrowsePart());
}

Result<bool> ConnectorBrowser::admit(const v1::ConnectorBrowseQuestion& question,
                                     const cluster::ReplyTo<v1::ConnectorBrowsePart>& reply) {
    if (stopped_) return browsing_stopped();
    jobs_.remove_if([](const Job& job) {
        return job.ended.wait_for(std::chrono::seconds(0)) == std::future_status::ready;
    });
    auto job = std::ranges::find_if(
        jobs_, [&question](const Job& each) { return each.id == question.id() && !each.over; });
    if (question.cancel()) {
        if (job != jobs_.end()) job->over = true;
        return false;
    }
    if (job == jobs_.end()) {
        if (question.text().empty())
            return Error{ErrorCode::Unavailable, "it has restarted or given up; try again"};
        if (jobs_.size() >= kJobsMax)
            return Error{ErrorCode::Unavailable, "too many connectors are browsed; try again"};
        job = jobs_.emplace(jobs_.end());
        job->id = question.id();
        try {
            job->ended =
                std::async(std::launch::async, [this, job, question] { run(*job, question); });
        } catch (const std::system_error&) {
            jobs_.erase(job);
            return Error{ErrorCode::Unavailable, "cannot start a thread"};
        }
    }
    if (job->waiter) return Error{ErrorCode::Unavailable, "another request awaits this listing"};
    job->waiter = reply;
    job->asked_at = std::chrono::steady_clock::now();
    return true;
}

void ConnectorBrowser::run(Job& job, const v1::ConnectorBrowseQuestion& question) {
    connector::Interrupt interrupt;
    const auto browsing = std::async(std::launch::async, [&] {
        Result<v1::ConnectorBrowsePart> result = browse(question, interrupt);
        const std::lock_guard lock(mutex_);
        if (!job.over) job.result = std::move(result);
        changed_.notify_all();
    });
    answer_questions(job, interrupt);
    interrupt.request();
    browsing.wait();
}

void ConnectorBrowser::answer_questions(Job& job, connector::Interrupt& interrupt) {
    const Time interrupt_at = std::chrono::steady_clock::now() + timing_.interrupt_after;
    std::unique_lock lock(mutex_);
    while (!job.over && !(job.waiter && job.result)) {
        const Time now = std::chrono::steady_clock::now();
        if (now >= interrupt_at) interrupt.request();
        const Time due =
            job.asked_at + (job.waiter ? timing_.answer_within : timing_.abandoned_after);
        if (now < due) {
            changed_.wait_until(lock, now < interrupt_at ? std::min(due, interrupt_at) : due);
        } else if (const cluster::ReplyTo<v1::ConnectorBrowsePart> waiter =
                       std::exchange(job.waiter, nullptr)) {
            lock.unlock();
            waiter(v1::ConnectorBrowsePart());
            lock.lock();
        } else {
            job.over = true;
        }
    }
    job.over = true;
    const cluster::ReplyTo<v1::ConnectorBrowsePart> waiter = std::exchange(job.waiter, nullptr);
    std::optional<Result<v1::ConnectorBrowsePart>> result = std::exchange(job.result, std::nullopt);
    if (!result)
        result = stopped_ ? browsing_stopped() : Error{ErrorCode::Unavailable, "cancelled"};
    lock.unlock();
    if (waiter) waiter(std::move(*result));
}

Result<v1::ConnectorBrowsePart> ConnectorBrowser::browse(
    const v1::ConnectorBrowseQuestion& question, const connector::Interrupt& interrupt) const {
    const auto read = connector::read_definitions(
        {.bytes = question.text(), .file = "definition", .needs_points = false}, kinds_);
    if (!read.ok()) return read.error();
    if (read->size() != 1) return Error{ErrorCode::InvalidArgument, "expected one connector"};
    const connector::Driver& driver = *read->front().driver;
    connector::Listing listing(
        std::chrono::duration_cast<std::chrono::milliseconds>(SystemClock().now()));
    const connector::CrashScope scope(read->front().settings.name);
    const Status browsed =
        driver.browse({question.from(), question.depth(), secrets_, interrupt}, listing);
    std::string failure;
    if (interrupt.requested()) {
        failure = fmt::format("{} did not answer within {} s", driver.target(),
                              connector::Listing::kTimeMax.count());
    } else if (!browsed.ok()) {
        failure = browsed.error().message;
    }
    failure = connector::printable(failure, kBrowseFailureBytesMax);
    if (!browsed.ok() && browsed.error().code == ErrorCode::InvalidArgument)
        return Error{ErrorCode::InvalidArgument, failure};
    v1::ConnectorBrowsePart part;
    part.set_done(true);
    if (listing.entries().empty() && !failure.empty()) {
        part.set_failure(failure);
    } else {
        if (!failure.empty()) listing.cut_short(failure);
        fill_browse_reply(listing, *part.mutable_reply());
    }
    return part;
}

void ConnectorBrowser::stop() {
    std::list<Job> ending;  // waits for their threads, after the lock is released
    const std::lock_guard lock(mutex_);
    stopped_ = true;
    for (Job& job : jobs_)
        job.over = true;
    ending.swap(jobs_);
    changed_.notify_all();
}

}  // namespace quorate::broker
