#include "proto/base/limit_log.h"

#include <filesystem>
#include <fstream>
#include <string>
#include <vector>

#include <unistd.h>

#include "tests/unit/catch.h"

namespace quorate {
namespace {

using std::chrono::milliseconds;

constexpr LogMessage kDropped{"message_dropped", "dropped"};
constexpr LogMessage kRefused{"message_refused", "refused"};

class LimitLogRig {
  public:
    LimitLogRig() : logger_(Logger::open({.file = path_, .lines_per_second = 0}).value()) {}
    ~LimitLogRig() { std::filesystem::remove(path_); }
    LimitLogRig(const LimitLogRig&) = delete;
    LimitLogRig& operator=(const LimitLogRig&) = delete;

    LimitLog& limits() { return limits_; }
    // From the word "client" on.
    std::vector<std::string> lines() {
        logger_->flush();
        std::ifstream in(path_);
        std::vector<std::string> out;
        for (std::string line; std::getline(in, line);)
            out.push_back(line.substr(line.find("client=")));
        return out;
    }

  private:
    std::string path_ = (std::filesystem::temp_directory_path() /
                         ("quorate-limit-log-" + std::to_string(::getpid())))
                            .string();
    std::unique_ptr<Logger> logger_;
    LimitLog limits_{Log(*logger_, "mqtt")};
};

}  // namespace

TEST_CASE("a limit is logged at once, and its repeats in one line when the episode ends") {
    LimitLogRig rig;
    rig.limits().note(milliseconds(0), {kDropped, "a", "x.y"});
    rig.limits().note(milliseconds(1), {kDropped, "a", "x.y", 5});
    rig.limits().note(milliseconds(2), {kDropped, "a", "x.y"});
    rig.limits().tick(LimitLog::kEpisode - milliseconds(1));
    CHECK(rig.lines() ==
          std::vector<std::string>{"client=a option=x.y count=1 event=message_dropped"});
    rig.limits().tick(LimitLog::kEpisode);
    REQUIRE(rig.lines().size() == 2);
    CHECK(rig.lines()[1] == "client=a option=x.y count=6 period_s=60 event=message_dropped");
    rig.limits().note(LimitLog::kEpisode, {kDropped, "a", "x.y"});
    rig.limits().tick(3 * LimitLog::kEpisode);
    CHECK(rig.lines().size() == 3);  // a new episode, which had no repeats
}

TEST_CASE("each client, option and message has an episode of its own") {
    LimitLogRig rig;
    for (int round = 0; round < 2; ++round) {
        rig.limits().note(milliseconds(0), {kDropped, "a", "x.y"});
        rig.limits().note(milliseconds(0), {kDropped, "b", "x.y"});
        rig.limits().note(milliseconds(0), {kDropped, "a", "x.z"});
        rig.limits().note(milliseconds(0), {kRefused, "a", "x.y"});
    }
    CHECK(rig.lines().size() == 4);
}

TEST_CASE("a fleet that hits one limit shares an episode, and every event is counted") {
    LimitLogRig rig;
    for (std::size_t i = 0; i < LimitLog::kEpisodesMax + 1000; ++i)
        rig.limits().note(milliseconds(0), {kDropped, "c" + std::to_string(i), "x.y"});
    CHECK(rig.lines().size() == LimitLog::kEpisodesMax + 1);
    rig.limits().tick(LimitLog::kEpisode);
    CHECK(rig.lines().back().ends_with("option=x.y count=999 period_s=60 event=message_dropped"));
}

}  // namespace quorate
