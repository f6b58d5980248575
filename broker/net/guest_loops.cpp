#include "broker/net/guest_loops.h"

#include <algorithm>
#include <optional>
#include <utility>

namespace quorate::broker {

namespace {

// Thousandths of a thread. What lies between the two changes nothing.
constexpr uint32_t kShareOfFull = 700;
constexpr uint32_t kShareWithRoom = 500;
// So many ticks after its arrival a guest is part of what the host measures.
constexpr uint32_t kTicksToSettle = 5;

}  // namespace

class GuestLoops::Guest final : public PollHandle::Target {
  public:
    Guest(GuestLoops& hosts, Visit& visit)
        : visit_(visit),
          hosts_(hosts),
          sockets_(hosts.host_, visit.guest.poll_descriptor(), *this, /*is_socket=*/false),
          timer_(hosts.host_, [this] {
              timer_due_.reset();
              run();
          }) {
        sockets_.watch(PollHandle::kReadable);
    }
    void on_events(unsigned /*events*/) override { run(); }

    // Its turn. It may have been sent home and be gone afterwards.
    void run() {
        EventLoop& guest = visit_.guest;
        hosts_.time_ += guest.run_for_host();
        if (guest.stopping()) {
            hosts_.send_home(*this);
            return;
        }
        const auto wait = guest.until_timer();
        if (!wait) return;
        // A timer that fires too early only finds that out.
        const auto due = hosts_.host_.now() + *wait;
        if (timer_due_ && *timer_due_ <= due) return;
        timer_due_ = due;
        timer_.start(*wait);
    }
    [[nodiscard]] Visit& visit() { return visit_; }

  private:
    Visit& visit_;
    GuestLoops& hosts_;
    PollHandle sockets_;
    Timer timer_;
    std::optional<std::chrono::nanoseconds> timer_due_;
};

GuestLoops::GuestLoops(EventLoop& host) : host_(host) {}

GuestLoops::~GuestLoops() = default;

void GuestLoops::stay(EventLoop& guest, uint32_t share) {
    Visit visit{guest};
    std::unique_lock lock(mutex_);
    if (!open_ || share_ + expected_ + share > kShareWithRoom) return;
    expected_ += share;
    arrived_.push_back(&visit);
    host_.wakeup();
    ended_.wait(lock, [&] { return visit.over; });
}

void GuestLoops::take_in() {
    std::vector<Visit*> arrived;
    {
        const std::lock_guard lock(mutex_);
        arrived.swap(arrived_);
    }
    for (Visit* visit : arrived) {
        guests_.push_back(std::make_unique<Guest>(*this, *visit));
        guests_.back()->run();
    }
}

void GuestLoops::weigh(uint32_t share) {
    {
        const std::lock_guard lock(mutex_);
        share_ = share;
        if (++ticks_ % kTicksToSettle == 0) expected_ = 0;
    }
    if (share > kShareOfFull) send_home();
}

void GuestLoops::close() {
    {
        const std::lock_guard lock(mutex_);
        open_ = false;
    }
    take_in();
    send_home();
}

std::chrono::nanoseconds GuestLoops::take_time() {
    return std::exchange(time_, std::chrono::nanoseconds{0});
}

void GuestLoops::send_home() {
    while (!guests_.empty())
        send_home(*guests_.back());
}

void GuestLoops::send_home(Guest& guest) {
    Visit& visit = guest.visit();
    std::erase_if(guests_, [&](const auto& each) { return each.get() == &guest; });
    const std::lock_guard lock(mutex_);
    visit.over = true;
    ended_.notify_all();
}

}  // namespace quorate::broker
