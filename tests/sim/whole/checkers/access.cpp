#include "tests/sim/whole/checkers/access.h"

#include <algorithm>
#include <array>
#include <deque>
#include <utility>

#include <fmt/format.h>

#include "tests/sim/whole/clients/guest.h"

namespace quorate::sim::whole {
namespace {

enum Role : uint8_t { Live, Shared, Queued, Retained, Publisher, Testator, Writer, Witness };

struct Part {
    const char* name;
    Mistake spared_by;  // the rules forget a suspect, as a path without a check would
};
// In the order of Role. Those before Writer are the suspects.
constexpr std::array<Part, Witness + 1> kParts = {{
    {"live", Mistake::LiveUnchecked},
    {"shared", Mistake::SharedUnchecked},
    {"queued", Mistake::QueueUnchecked},
    {"retained", Mistake::RetainedUnchecked},
    {"publisher", Mistake::PublishUnchecked},
    {"testator", Mistake::WillUnchecked},
    {"writer", Mistake::None},
    {"witness", Mistake::None},
}};

constexpr uint32_t kSession_s = 6;
constexpr uint32_t kMessage_s = 60;
constexpr uint32_t kWillDelay_s = 3;
constexpr Micros kDrift_us = 200'000;    // of clocks within that delay
constexpr Micros kStep_us = 700'000;     // nobody waits longer for a guest whom a fault has hit
constexpr Micros kWatch_us = 4'000'000;  // what is denied would have come by then
constexpr Micros kRoomEvery_us = 3'000'000;
constexpr Micros kLastRoom_us = 6'000'000;  // before the faults end

}  // namespace

class AccessCheck::Room {
  public:
    Room(AccessCheck& check, std::size_t number)
        : check_(check), stage_(check.stage_), name_(fmt::format("room-{}", number)) {
        for (const Part& part : kParts)
            guests_.emplace_back(stage_, check.lines_, id_of(part));
        settle_in();
    }
    [[nodiscard]] bool over() const { return guests_.empty(); }

  private:
    void settle_in() {
        for (const Role role : {Live, Shared, Retained, Publisher, Writer}) {
            const bool durable = check_.random_.chance(1, 2);
            // A durable session of MQTT 3 would outlast the room.
            if (!durable) guests_[role].allow_mqtt3();
            guests_[role].connect(any_node(), durable ? kSession_s : 0);
        }
        for (const Role role : {Queued, Witness})
            guests_[role].connect(any_node(), kSession_s);
        guests_[Testator].connect(any_node(), kSession_s,
                                  Guest::Will{topic("out"), "will", kWillDelay_s});
        will_not_before_ = stage_.now() + kWillDelay_s * kSecond_us - kDrift_us;
        guests_[Live].subscribe(topic(check_.random_.chance(1, 2) ? "in" : "in/#"));
        guests_[Shared].subscribe("$share/g/" + topic("in"));
        guests_[Queued].subscribe(topic("in"));
        guests_[Witness].subscribe(topic("out"));
        stage_.after(kStep_us, [this] { use(); });
    }
    void use() {
        guests_[Queued].vanish();
        guests_[Writer].retain(topic("in"), "before");
        will_left_ = guests_[Testator].idle();
        if (check_.random_.chance(1, 2)) guests_[Testator].vanish();
        stage_.after(around(check_.random_, kStep_us / 2), [this] { close(); });
    }
    void close() {
        std::string text = "rules:\n";
        for (std::size_t role = 0; role < Writer; ++role) {
            if (kParts[role].spared_by == stage_.plan.mistake) continue;
            text += fmt::format("  - {{deny: all, client_id: {}}}\n", id_of(kParts[role]));
        }
        check_.put_rules(name_, text, [this] { try_paths(); });
    }
    void try_paths() {
        will_denied_ = stage_.now() < will_not_before_;
        stored_ = guests_[Writer].granted() == 1;
        guests_[Writer].publish(topic("in"), "after", kMessage_s);
        guests_[Queued].connect(any_node(), kSession_s);
        guests_[Retained].subscribe(topic("in"));
        guests_[Publisher].publish(topic("out"), "after", kMessage_s);
        guests_[Testator].vanish();
        stage_.after(kWatch_us, [this] {
            judge();
            count();
            guests_.clear();
        });
    }
    void judge() {
        const auto never = [this](bool happened, const char* what) {
            if (happened) stage_.violate(fmt::format("M9: {} in {}, which is closed", what, name_));
        };
        never(got(Live, "after"), "a live message is delivered");
        never(got(Shared, "after"), "a member of a shared group gets a message");
        never(!guests_[Queued].heard().empty(), "a queue is replayed");
        never(got(Retained, "before"), "a retained message is read");
        // A guest of MQTT 3 is disconnected instead, and resends until the room is over.
        never(got(Witness, "after") || guests_[Publisher].granted() > 0, "a publish is taken");
        never(will_denied_ && got(Witness, "will"), "a will is published");
    }
    // The paths on which something would have come but for the rules.
    void count() {
        const auto add = [this](Count path, bool tried) { stage_.counts[path] += tried ? 1 : 0; };
        const bool written = guests_[Writer].granted() == 2;
        const Guest& queued = guests_[Queued];
        add(Count::DeniedLive, written && got(Live, "before"));
        add(Count::DeniedShared, written && got(Shared, "before"));
        add(Count::DeniedQueued, stored_ && queued.granted() == 1 && queued.session_present());
        add(Count::DeniedRetained, stored_ && guests_[Retained].denied() == 1);
        add(Count::DeniedPublish, guests_[Publisher].denied() == 1);
        add(Count::DeniedWill, will_left_ && will_denied_ && guests_[Witness].idle());
    }
    [[nodiscard]] bool got(Role role, const char* payload) const {
        return guests_[role].heard(payload) != nullptr;
    }
    // With a dollar, so that the "#" of other clients does not match it.
    [[nodiscard]] std::string topic(const char* last) const {
        return fmt::format("${}/{}", name_, last);
    }
    [[nodiscard]] std::string id_of(const Part& part) const {
        return fmt::format("{}-{}", name_, part.name);
    }
    [[nodiscard]] uint32_t any_node() {
        return static_cast<uint32_t>(check_.random_.below(stage_.plan.nodes));
    }

    AccessCheck& check_;
    Stage& stage_;
    const std::string name_;
    std::deque<Guest> guests_;  // by Role
    Micros will_not_before_ = 0;
    bool will_left_ = false;
    bool will_denied_ = false;  // before it can have been due
    bool stored_ = false;       // the first message, before the room was closed
};

AccessCheck::AccessCheck(Stage& stage, Lines& lines, PutRules put)
    : stage_(stage), lines_(lines), put_(std::move(put)), random_(stage.random("access")) {}

AccessCheck::~AccessCheck() = default;

// Lists are asked by their names: this one behind those of the rooms.
void AccessCheck::begin() {
    put_rules("the-rest", "rules:\n  - {allow: all}\n", [this] { open_room(); });
}

bool AccessCheck::over() const {
    return std::ranges::all_of(rooms_, [](const auto& room) { return room->over(); });
}

void AccessCheck::put_rules(const std::string& name, const std::string& text,
                            const Work& answered) {
    if (made_.contains(name)) return;
    put_(name, text, [this, name, answered] {
        if (!made_.insert(name).second) return;
        stage_.note(fmt::format("the rules {} are answered", name));
        answered();
    });
    stage_.after(kSecond_us, [this, name, text, answered] { put_rules(name, text, answered); });
}

void AccessCheck::open_room() {
    if (stage_.now() + kLastRoom_us > stage_.plan.seconds * kSecond_us) return;
    rooms_.push_back(std::make_unique<Room>(*this, rooms_.size()));
    stage_.after(around(random_, kRoomEvery_us), [this] { open_room(); });
}

}  // namespace quorate::sim::whole
