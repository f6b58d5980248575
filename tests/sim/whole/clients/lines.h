// The connections of clients: a socket pair each, the server's end in a loop of some process, the
// other end here, and the network between that and the client: delays, an end that the other side
// hears of late, or a reset with which everything under way is lost.
//
// *Thread*: one. *Owner*: the simulation; outlives the processes.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "broker/net/address.h"
#include "tests/sim/whole/node/loops.h"
#include "tests/sim/whole/stage.h"

namespace quorate::sim::whole {

// The client's end of a line.
class LineEnd {
  public:
    virtual ~LineEnd() = default;
    virtual void on_bytes(uint64_t line, std::string_view bytes) = 0;
    // The last call. Orderly: the server has ended it, and all that it had sent was read.
    virtual void on_lost(uint64_t line, bool orderly) = 0;
};

class Lines {
  public:
    // The loops of the process that serves on a node; null: nobody does.
    using LoopsOf = std::function<Loops*(uint32_t node)>;

    Lines(Stage& stage, LoopsOf loops_of)
        : stage_(stage), loops_of_(std::move(loops_of)), random_(stage.random("lines")) {}

    // Whoever does not answer is lost after a while. `end` outlives this.
    [[nodiscard]] uint64_t open(LineEnd& end, uint32_t node);
    void send(uint64_t line, std::string bytes);
    // By the client; it hears no more of it. What it has sent arrives before.
    void close(uint64_t line);
    // The network breaks it: the client is told at once, the server soon.
    void reset(uint64_t line);
    [[nodiscard]] uint32_t node_of(uint64_t line) const { return lines_.at(line).node; }
    // It was still open after a turn in which the server could read all that was sent. May be
    // asked until on_lost returns.
    [[nodiscard]] bool outlived_last_send(uint64_t line) const {
        return lines_.at(line).open_at > lines_.at(line).to_server;
    }

    // A loop may have written.
    void drain(uint32_t node, uint32_t loop);
    // The process there has ended.
    void node_gone(uint32_t node);

  private:
    struct Line {
        LineEnd* end = nullptr;  // null: it listens no more
        uint32_t node = 0;
        uint32_t loop = 0;
        UniqueFd socket;          // none: not accepted yet, or ended by the server
        std::string waiting;      // for the line to be accepted, or for room in its socket,
        std::size_t written = 0;  // but for so many bytes
        Micros to_server = 0;     // the last arrival there,
        Micros to_client = 0;     // and here
        bool ended = false;       // by the server
        Micros open_at = 0;       // the last turn that left it open, with nothing waiting
    };
    void accept(uint64_t number);
    void inject(uint64_t number, std::string_view bytes);
    void feed(Line& line);
    void finish(uint64_t number);
    void drain_one(uint64_t number, Line& line);
    void tell_lost(uint64_t number, Line& line, bool orderly);
    [[nodiscard]] Micros arrival(Micros& last);

    Stage& stage_;
    const LoopsOf loops_of_;
    Random random_;
    uint64_t next_ = 1;
    std::map<uint64_t, Line> lines_;
};

}  // namespace quorate::sim::whole
