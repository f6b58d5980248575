// Keeps every certificate that the node serves up to date with its files. Files that cannot be used
// are refused and reported, and the previous ones stay in use.
//
// It has a thread of its own, so that a node that waits for its peers or drains follows a renewal
// too, and a large revocation list delays nobody. Without certificates there is no thread.
//
// Thread: the main thread; facts() and await_grpc() any. Owner: CarryOver, since a rejoin has to
// succeed while the files are broken. Errors: InvalidArgument, naming the file.
#pragma once

#include <chrono>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "broker/config/config.h"
#include "broker/inspect/own_facts.h"
#include "cluster/link/system/tls_files.h"
#include "proto/base/log.h"
#include "proto/base/periodic_thread.h"

namespace quorate::broker {

class CertificateSource;

class CertificateWatch {
  public:
    static constexpr const char* kLinks = "cluster.tls";
    static constexpr const char* kAdmin = "admin.tls";

    // Of the reloads that it has made by itself since the last call.
    struct News {
        uint64_t loaded = 0;
        uint64_t refused = 0;
        bool stale = false;  // some files are refused now
    };

    explicit CertificateWatch(const Log& log);
    ~CertificateWatch();
    CertificateWatch(const CertificateWatch&) = delete;
    CertificateWatch& operator=(const CertificateWatch&) = delete;

    // Before each incarnation: loads the files of the links and the admin API, unless it has them.
    [[nodiscard]] Status open(const Config& config);
    // What to give to gRPC in place of the configured files; nothing without TLS.
    [[nodiscard]] const std::optional<link::LinkTlsFiles>& link_files() const { return links_; }
    [[nodiscard]] const std::optional<link::LinkTlsFiles>& admin_files() const { return admin_; }

    // Loads `source` and follows it from now on. `option` identifies it, `listener` is for the log.
    [[nodiscard]] Status add(const std::string& option, const std::string& listener,
                             std::unique_ptr<CertificateSource> source);
    // Reads the files now, by `replacement` unless that is null. True if `option` is unknown.
    bool reload(const std::string& option, std::unique_ptr<CertificateSource> replacement,
                ReloadOutcome& outcome);
    // Until gRPC has read the last change, a second at most.
    void await_grpc() const;

    [[nodiscard]] News take_news();
    // Appends the certificates in use, if any, under the name `use`.
    void facts(const std::string& option, const std::string& use,
               std::vector<CertificateFacts>& out) const;

  private:
    using Clock = std::chrono::steady_clock;
    struct Entry;
    struct Shown {
        std::vector<CertificateFacts> certificates;
        std::string refusal;  // of the present files
    };

    [[nodiscard]] PeriodicThread::Pause poll_files();
    // The next four require entries_mutex_. follow() answers whether the files are changing.
    bool follow(Entry& entry);
    [[nodiscard]] Status load(Entry& entry, CertificateSource& source);
    void refuse(const Entry& entry, const Error& error);
    void report_flaws(Entry& entry);

    const Log log_;
    std::optional<link::LinkTlsFiles> links_;
    std::optional<link::LinkTlsFiles> admin_;

    std::mutex entries_mutex_;  // held while files are read; guards the entries
    std::map<std::string, std::unique_ptr<Entry>> entries_;

    mutable std::mutex shown_mutex_;  // never held for long; guards the next three
    std::map<std::string, Shown> shown_;
    News news_;
    Clock::time_point grpc_current_at_{};

    PeriodicThread thread_{"certificates"};
};

}  // namespace quorate::broker
