#include "broker/connector/bacnet/device_check.h"

#include <algorithm>
#include <map>
#include <utility>

#include <fmt/format.h>

#include "broker/connector/bacnet/poller.h"
#include "broker/connector/bacnet/udp_link.h"
#include "broker/connector/gateway/point_check.h"

namespace quorate::broker::connector::bacnet {
namespace {

constexpr Milliseconds kOnlyOnce = std::chrono::hours(24);

class SiteCheck final : private ReadObserver {
  public:
    SiteCheck(Site site, const Interrupt& interrupt)
        : site_(std::move(site)),
          interrupt_(interrupt),
          link_(site_, interrupt, UdpLink::User::Guest),
          client_(site_, link_),
          poller_(site_, client_, *this, Backoff({kOnlyOnce, kOnlyOnce}, 0)) {
        site_.every = kOnlyOnce;
    }

    void read_points();
    [[nodiscard]] Result<std::string> report() const;

  private:
    void on_sample(Now /*now*/, std::size_t point, Sample sample) override {
        samples_.insert_or_assign(point, std::move(sample));
    }
    void on_device(Now /*now*/, std::size_t device, const std::string& cause) override {
        causes_[device] = cause;
    }
    void on_completion(Now now, const Completion& completion);
    void blame(std::size_t device, const std::string& cause);

    Site site_;
    const Interrupt& interrupt_;
    UdpLink link_;
    Client client_;
    Poller poller_;
    std::map<std::size_t, Sample> samples_;
    std::map<std::size_t, std::string> causes_;    // by device; empty: it answers
    std::map<std::size_t, std::string> suspects_;  // by point, while their batch is halved
    std::map<std::size_t, std::string> missed_;    // by device: why it has not answered yet
};

void SiteCheck::read_points() {
    Now now = gateway::system_now();
    const Milliseconds end_by = now.steady + gateway::kCheckTime;
    while (now.steady < end_by && !interrupt_.requested() &&
           (samples_.size() < site_.points.size() || causes_.size() < site_.devices.size())) {
        const Milliseconds poll_at = poller_.poll(now.steady, {.hasty = true});
        const std::vector<Datagram> datagrams =
            link_.receive(std::min({poll_at, client_.expires_at(), end_by}) - now.steady);
        now = gateway::system_now();
        for (const Datagram& datagram : datagrams) {
            if (const auto completion = client_.on_datagram(now.steady, datagram))
                on_completion(now, *completion);
        }
        for (const Completion& completion : client_.expire(now.steady))
            on_completion(now, completion);
    }
    for (std::size_t device = 0; device < site_.devices.size(); ++device) {
        if (const auto cause = client_.overdue(now.steady, device)) blame(device, *cause);
    }
    for (const auto& [device, cause] : missed_) {
        if (!causes_.try_emplace(device, cause).second) continue;
        for (const std::size_t point : site_.devices[device].points)
            suspects_[point] = cause;
    }
    for (const auto& [point, cause] : suspects_)
        samples_.emplace(point, Sample{Error{ErrorCode::Unavailable, cause}});
}

void SiteCheck::on_completion(Now now, const Completion& completion) {
    if (!completion.reply.answered()) blame(completion.device, completion.reply.cause);
    poller_.reader(completion.device).on_reply(now, completion.reply);
}

void SiteCheck::blame(std::size_t device, const std::string& cause) {
    missed_[device] = fmt::format("{}: {}", site_.devices[device].address_text(), cause);
    for (const std::size_t point : poller_.reader(device).asked_points())
        suspects_[point] = cause;
}

Result<std::string> SiteCheck::report() const {
    for (const auto& [device, cause] : causes_) {
        if (cause.empty() || !site_.devices[device].points.empty()) continue;
        return Error{ErrorCode::Unavailable,
                     fmt::format("device {} at {}", site_.devices[device].name, cause)};
    }
    if (!site_.points.empty()) return describe_check(site_.table, samples_, "the time ran out");
    const std::string found = fmt::format("{} of {} devices answered; the definition has no points",
                                          causes_.size(), site_.devices.size());
    if (causes_.empty()) return Error{ErrorCode::Unavailable, found};
    return found;
}

}  // namespace

Result<std::string> check_site(const Site& site, const Interrupt& interrupt) {
    SiteCheck check(site, interrupt);
    check.read_points();
    return check.report();
}

}  // namespace quorate::broker::connector::bacnet
