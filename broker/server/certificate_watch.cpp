#include "broker/server/certificate_watch.h"

#include <algorithm>
#include <csignal>
#include <filesystem>
#include <system_error>
#include <utility>

#include <unistd.h>

#include <fmt/format.h>

#include "broker/config/file_watch.h"
#include "broker/server/certificate_source.h"
#include "broker/server/settings.h"

namespace quorate::broker {
namespace {

constexpr std::chrono::milliseconds kFilesPolledEvery{1000};
// Files are read when they have not changed for so long: a half-written list may look valid.
constexpr std::chrono::milliseconds kFilesSettleFor{200};
// A renewal that replaces one file after the other within this time is no failure.
constexpr std::chrono::seconds kRefusalReportedAfter{2};
// Refused files may become valid with time. Reading them again takes 1 % of a core at most.
constexpr int kRetryPauseFactor = 100;
constexpr std::chrono::milliseconds kGrpcReadsWithin{1200};  // its period is a second
constexpr int kLoadAttemptsMax = 3;

uint64_t stamp_of(const CertificateSource& source) {
    uint64_t stamp = 0;
    for (const std::string& file : source.files()) {
        if (file.empty()) continue;
        stamp += stamp_of_file(file);
        std::error_code failure;  // of all but a directory
        std::size_t entries = 0;
        for (std::filesystem::directory_iterator at(file, failure), end;
             !failure && at != end && entries++ <= pem::kDirectoryEntriesMax;
             at.increment(failure)) {
            if (pem::is_named_as_pem(at->path())) stamp += stamp_of_file(at->path());
        }
    }
    return stamp;
}

// What is wrong with a certificate in use; empty: nothing.
std::string flaw_of(const CertificateFacts& facts) {
    const std::string fault = facts.period.fault();
    if (fault.empty()) return facts.problem;
    return fmt::format("the {} in \"{}\" {}",
                       facts.revocation_list ? "revocation list" : "certificate", facts.file,
                       fault);
}

std::string without_tls_prefix(const std::string& text) {
    constexpr std::string_view kPrefix = "TLS: ";
    return text.starts_with(kPrefix) ? text.substr(kPrefix.size()) : text;
}

}  // namespace

struct CertificateWatch::Entry {
    std::string option;
    std::string listener;
    std::unique_ptr<CertificateSource> source{};
    uint64_t loaded = 0;    // stamp of the files in use
    uint64_t reported = 0;  // of those in use at the last reload that somebody asked for
    uint64_t seen = 0;      // at the last poll
    Clock::time_point seen_since{};
    std::optional<Clock::time_point> due{};  // of the next attempt
    std::vector<std::string> flaws{};        // that were logged
};

CertificateWatch::CertificateWatch(const Log& log) : log_(log) {}

CertificateWatch::~CertificateWatch() = default;

Status CertificateWatch::open(const Config& config) {
    const auto add_once = [this](const std::string& option, const TlsFiles& files,
                                 const std::string& name,
                                 std::optional<link::LinkTlsFiles>& copies) -> Status {
        if (copies || files.cert.empty()) return {};
        auto source = std::make_unique<GrpcCertificates>(
            link::LinkTlsFiles{files.cert, files.key, files.ca}, name);
        const GrpcCertificates& added = *source;
        const Status status = add(option, option.substr(0, option.find('.')), std::move(source));
        if (!status.ok()) {
            return Error{ErrorCode::InvalidArgument,
                         option + ": " + without_tls_prefix(status.error().message)};
        }
        const std::lock_guard lock(entries_mutex_);
        copies = added.copies();
        return {};
    };
    if (config.cluster.clustered()) {
        if (Status added = add_once(kLinks, config.cluster.tls, node_name(config), links_); !added)
            return added;
        // The links refuse it too, but know only the name of the copy.
        std::vector<CertificateFacts> own;
        facts(kLinks, "", own);
        if (!own.empty() && own[0].period.expired())
            return Error{ErrorCode::InvalidArgument, "cluster.tls: " + flaw_of(own[0])};
    }
    return add_once(kAdmin, config.admin.tls, "", admin_);
}

Status CertificateWatch::add(const std::string& option, const std::string& listener,
                             std::unique_ptr<CertificateSource> source) {
    const std::lock_guard lock(entries_mutex_);
    auto entry = std::make_unique<Entry>(Entry{option, listener, std::move(source)});
    if (Status loaded = load(*entry, *entry->source); !loaded.ok()) return loaded;
    entry->reported = entry->loaded;
    entries_[option] = std::move(entry);
    return thread_.try_start(kFilesPolledEvery, [this] { return poll_files(); });
}

Status CertificateWatch::load(Entry& entry, CertificateSource& source) {
    for (int attempt = 0; attempt < kLoadAttemptsMax; ++attempt) {
        const uint64_t stamp = stamp_of(source);
        Status prepared = source.prepare();
        // What was checked may be a mixture of two versions.
        if (stamp_of(source) != stamp) continue;
        if (!prepared.ok()) return prepared;
        auto used = source.commit();
        if (!used.ok()) return used.error();
        const bool renewed = entry.loaded != 0 && entry.loaded != stamp;
        entry.loaded = entry.seen = stamp;
        entry.due.reset();
        if (renewed) {
            log_.info(
                {"certificate_reloaded", "TLS files reloaded"},
                {{"listener", entry.listener}, {"file", used->empty() ? "" : used->front().file}});
        }
        const std::lock_guard lock(shown_mutex_);
        shown_[entry.option] = {std::move(*used), ""};
        if (renewed && (entry.option == kLinks || entry.option == kAdmin))
            grpc_current_at_ = Clock::now() + kGrpcReadsWithin;
        return {};
    }
    return Error{ErrorCode::InvalidArgument,
                 fmt::format("TLS: the files of {} keep changing", entry.option)};
}

void CertificateWatch::refuse(const Entry& entry, const Error& error) {
    log_.error({"certificate_reload_failed",
                "TLS certificate reload failed; keeping the previous certificates"},
               {{"listener", entry.listener}, {"error", error.message}});
    const std::lock_guard lock(shown_mutex_);
    shown_[entry.option].refusal = error.message;
}

bool CertificateWatch::reload(const std::string& option,
                              std::unique_ptr<CertificateSource> replacement,
                              ReloadOutcome& outcome) {
    const std::lock_guard lock(entries_mutex_);
    const auto found = entries_.find(option);
    if (found == entries_.end()) return true;
    Entry& entry = *found->second;
    CertificateSource& source = replacement ? *replacement : *entry.source;
    if (const Status loaded = load(entry, source); !loaded.ok()) {
        refuse(entry, loaded.error());
        outcome.problems.push_back(loaded.error().message);
        return false;
    }
    if (replacement) entry.source = std::move(replacement);
    // Also what was loaded a moment ago without being asked: the caller has just replaced it.
    if (std::exchange(entry.reported, entry.loaded) != entry.loaded)
        outcome.changed.push_back(option);
    return true;
}

void CertificateWatch::await_grpc() const {
    std::unique_lock lock(shown_mutex_);
    const Clock::time_point until = grpc_current_at_;
    lock.unlock();
    std::this_thread::sleep_until(until);
}

bool CertificateWatch::follow(Entry& entry) {
    const Clock::time_point now = Clock::now();
    if (const uint64_t stamp = stamp_of(*entry.source); stamp != entry.seen) {
        entry.seen = stamp;
        entry.seen_since = now;
        entry.due = now + kFilesSettleFor;
        return true;
    }
    if (!entry.due || now < *entry.due) return false;
    const Status loaded = load(entry, *entry.source);
    if (!loaded.ok()) {
        const bool early = now - entry.seen_since < kRefusalReportedAfter;
        entry.due = early ? now : now + (Clock::now() - now) * kRetryPauseFactor;
        std::unique_lock lock(shown_mutex_);
        if (early || shown_[entry.option].refusal == loaded.error().message) return false;
        lock.unlock();
        refuse(entry, loaded.error());
    }
    {
        const std::lock_guard lock(shown_mutex_);
        ++(loaded.ok() ? news_.loaded : news_.refused);
    }
    ::kill(::getpid(), SIGUSR1);  // for take_news()
    return false;
}

void CertificateWatch::report_flaws(Entry& entry) {
    std::vector<std::string> flaws;
    {
        const std::lock_guard lock(shown_mutex_);
        for (const CertificateFacts& each : shown_[entry.option].certificates)
            flaws.push_back(flaw_of(each));
    }
    for (const std::string& flaw : flaws) {
        if (flaw.empty() || std::ranges::count(entry.flaws, flaw) > 0) continue;
        log_.error({"certificate_invalid",
                    "a TLS certificate in use is invalid, so new connections may fail; replace it"},
                   {{"listener", entry.listener}, {"error", flaw}});
    }
    entry.flaws = std::move(flaws);
}

PeriodicThread::Pause CertificateWatch::poll_files() {
    const std::lock_guard lock(entries_mutex_);
    bool changing = false;
    for (const auto& [option, entry] : entries_) {
        changing = follow(*entry) || changing;
        report_flaws(*entry);
    }
    return changing ? kFilesSettleFor : kFilesPolledEvery;
}

CertificateWatch::News CertificateWatch::take_news() {
    const std::lock_guard lock(shown_mutex_);
    News news = std::exchange(news_, {});
    news.stale =
        std::ranges::any_of(shown_, [](const auto& each) { return !each.second.refusal.empty(); });
    return news;
}

void CertificateWatch::facts(const std::string& option, const std::string& use,
                             std::vector<CertificateFacts>& out) const {
    const std::lock_guard lock(shown_mutex_);
    const auto found = shown_.find(option);
    if (found == shown_.end()) return;
    const Shown& shown = found->second;
    for (const CertificateFacts& each : shown.certificates) {
        CertificateFacts& added = out.emplace_back(each);
        added.use = each.authority ? use + " CA" : use;
        if (!each.period.expired()) added.problem = flaw_of(each);
        if (shown.refusal.empty() || &each != &shown.certificates.front()) continue;
        added.problem = "the new files are refused, and the previous ones stay in use: " +
                        without_tls_prefix(shown.refusal);
    }
}

}  // namespace quorate::broker
