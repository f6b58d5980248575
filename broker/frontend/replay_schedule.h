// Whose page of retained messages is asked for next. Clients take turns, and each has one round
// under way at a time: one page, or several small ones. A round of a memory session is of its first
// replay. That of a durable session may be a batch of many, whose pages then share their commits.
// A client without room waits aside. So does one whose first replay waits for a survey, which says
// what shards it can skip.
//
// Pure. Thread: the loop's. Owner: the RetainedDesk. Errors: none. Bounded: a client waits with at
// most one replay of a filter, so with no more than it has subscriptions; a SUBSCRIBE of the same
// filter before the first page was asked for takes the earlier one's place.
// Spec: MQTT 5 §3.3.1.3, §3.8.4.
#pragma once

#include <compare>
#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <optional>
#include <set>
#include <string_view>
#include <vector>

#include "broker/mqtt/host.h"
#include "cluster/port/loop_port.h"

namespace quorate::broker {

class ReplaySchedule {
  public:
    struct Who {
        uint32_t slot = 0;
        uint32_t generation = 0;
        auto operator<=>(const Who&) const = default;
    };
    // AwaitsRoute ──the route is made──> Wanted ──fill_survey──> Asked ──surveyed──> None
    enum class Survey : uint8_t {
        None,
        AwaitsRoute,  // resumed by a connection that has seen no SUBACK for it
        Wanted,
        Asked,
    };
    struct Replay {
        SubscribeEntry entry;
        uint32_t subscription_id = 0;
        cluster::ReplayId id;                       // of a durable session,
        cluster::RetainedCursor noted;              // and how far its shard knows it to be
        std::vector<cluster::RetainedCursor> todo;  // where to begin on the workers still to ask
        bool whole_worker = false;
        bool begun = false;
        bool large = false;  // a page was refused or cut short, so it asks for no small ones
        Survey survey = Survey::None;
        uint32_t survey_place = 0;  // while Asked
        std::vector<bool> skipped;  // by shard; empty without a survey
        uint64_t hold = 0;          // see LiveHolds::begin
        // Of pages that were asked for together: by token, the shard in `todo`.
        std::map<uint64_t, ShardId> together;
        // Of a durable session: where to read ahead, once that is planned, and the least bytes that
        // one of its pages needs in a batch.
        std::optional<std::vector<ShardId>> ahead;
        uint32_t batch_bytes = 512;
        uint32_t asked_bytes = 0;  // what each page of this round may have; 0: it is no batch
        uint32_t awaited = 0;      // pages
        bool cancelled = false;    // while they are under way
    };
    // What a page counts against.
    enum class Slot : uint8_t { Page, Small, Batch };
    static constexpr uint32_t kBatchMax = 1024;    // pages of one round
    static constexpr uint32_t kBatchedMax = 4096;  // pages in Slot::Batch
    // What comes after a page.
    enum class Then : uint8_t {
        GoOn,  // when it is the client's turn again
        Wait,  // for wake()
        Done,  // with this replay
    };

    // Both answer the holds that no replay has any more; 0: none.
    uint64_t add(Who who, Replay&& replay);
    // The subscription ended: a page of it that is under way is nobody's.
    std::vector<uint64_t> cancel(Who who, std::string_view filter);
    // The client's end.
    void drop(Who who);
    [[nodiscard]] bool has(Who who, std::string_view filter) const;

    // The client whose turn it is while fewer than `pages_max` pages are under way, or else fewer
    // than `small_max` small ones and its replay is not large. Must be followed by ask(), wait(),
    // settle() or drop().
    [[nodiscard]] std::optional<Who> next(uint32_t pages_max, uint32_t small_max = 0);
    // The client's replay under way, or the one it begins with; null: it has none.
    [[nodiscard]] Replay* front(Who who);
    // Its page is asked for under `token`. Further pages may follow at once, under the next tokens.
    void ask(Who who, uint64_t token, bool small = false);
    // The same for one of batch().
    void ask(Who who, Replay& replay, uint64_t token, Slot slot);
    // How many pages its next round may have; at least one. It shrinks while they find no room.
    [[nodiscard]] uint32_t batch_size(Who who) const;
    // Its first replay, and later ones that are neither large nor wait for a survey.
    [[nodiscard]] std::vector<Replay*> batch(Who who);
    void wait(Who who);
    // The next clients in turn, at most so many.
    [[nodiscard]] std::vector<Who> ready(std::size_t most) const;
    // One of those gets the page that another has just asked for, which takes no place of its own
    // among those under way. It arrives, or is lost, under `token`.
    void ride(Who who, uint64_t token);
    // Pages under way, with their replays; those that are nobody's any more are forgotten.
    struct Page {
        uint64_t token = 0;
        Who who;
        const Replay* replay = nullptr;
    };
    [[nodiscard]] std::vector<Page> under_way();
    // The page will not come: its replay goes on where it was when it is the client's turn again.
    void lost(uint64_t token);
    // The page has come. Null: cancelled or dropped meanwhile. Otherwise settle() must follow,
    // which counts only after the replay's last page. A client waits if all of its round do.
    [[nodiscard]] Replay* arrived(uint64_t token, Who& who);
    void settle(Who who, Then then);
    // There may be room again.
    void wake(Who who);

    // Gives `add` the filters that wait for a survey, client by client, until it refuses one; see
    // LoopPort::survey.
    using AddFilter = std::function<std::optional<uint32_t>(std::string_view)>;
    void fill_survey(const AddFilter& add);
    void surveyed(const cluster::SurveyResult& result);
    [[nodiscard]] bool wants_survey() const { return !unsurveyed_.empty(); }

    [[nodiscard]] std::vector<Who> waiting() const { return {waiting_.begin(), waiting_.end()}; }
    [[nodiscard]] bool waits(Who who) const { return waiting_.contains(who); }
    [[nodiscard]] bool busy(uint32_t pages_max) const {
        return pages_.size() - riding_.size() - small_.size() - batched_.size() >= pages_max;
    }
    [[nodiscard]] bool takes_small(uint32_t small_max) const { return small_.size() < small_max; }
    [[nodiscard]] std::size_t replays() const;

  private:
    struct Client {
        std::list<Replay> replays;  // in the order of their SUBSCRIBEs
        // The keys are views of the replays' own filters.
        std::multimap<std::string_view, std::list<Replay>::iterator> by_filter;
        uint64_t token = 0;         // of the first page that is asked for; 0: none
        uint32_t awaited = 0;       // pages
        Replay* arrived = nullptr;  // between arrived() and settle()
        uint32_t batch = kBatchMax;
        uint32_t advanced = 0;  // replays of this round
        bool refused = false;   // one of this round has found no room
        uint64_t place = 0;     // in ready_ or unsurveyed_; 0: not there

        [[nodiscard]] bool awaits(uint64_t page) const { return token != 0 && page >= token; }
    };

    struct Asked {
        Who who;
        Replay* replay = nullptr;  // dangles unless its client awaits the page
    };

    void list(Who who, Client& client);
    void unlist(Client& client);
    static void erase(Client& client, const Replay& replay);
    void end_round(Who who, Client& client);

    std::map<Who, Client> clients_;
    std::map<uint64_t, Who> ready_;       // by when their turns come
    std::map<uint64_t, Who> unsurveyed_;  // the same of those whose first replay wants a survey
    std::set<Who> in_survey_;             // that is under way
    uint64_t next_place_ = 1;
    std::set<Who> waiting_;
    std::map<uint64_t, Asked> pages_;
    std::set<uint64_t> riding_;   // of those tokens
    std::set<uint64_t> small_;    // the same
    std::set<uint64_t> batched_;  // the same
};

}  // namespace quorate::broker
