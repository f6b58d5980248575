// M9: once a change of the access rules is answered, nothing that it denies is taken or delivered,
// on any node and by any path.
//
// In the midst of the faults one room after the other is opened and closed. A room is a few topics
// and a suspect for each path: live, shared, queued, retained, publish, will. They settle in while
// they may; then a list of rules denies them everything, and in the moment of its answer each tries
// its path. No list is taken back, so what is denied stays so however late anything arrives.
//
// *Thread*: one. *Owner*: the simulation. *Errors*: Stage::violate.
#pragma once

#include <functional>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "tests/sim/whole/clients/lines.h"
#include "tests/sim/whole/stage.h"

namespace quorate::sim::whole {

class AccessCheck {
  public:
    // One attempt to make a list of rules; `answered` may never be called.
    using PutRules =
        std::function<void(const std::string& name, const std::string& text, const Work& answered)>;

    AccessCheck(Stage& stage, Lines& lines, PutRules put);
    ~AccessCheck();

    void begin();
    // Every room is judged and left. The sessions of its guests expire a little later.
    [[nodiscard]] bool over() const;

  private:
    class Room;
    // Again and again until it is answered; then `answered`, once.
    void put_rules(const std::string& name, const std::string& text, const Work& answered);
    void open_room();

    Stage& stage_;
    Lines& lines_;
    const PutRules put_;
    Random random_;
    std::set<std::string> made_;  // names of lists
    std::vector<std::unique_ptr<Room>> rooms_;
};

}  // namespace quorate::sim::whole
