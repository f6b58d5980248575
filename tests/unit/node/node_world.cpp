#include "tests/unit/node/node_world.h"

#include <algorithm>
#include <cstdlib>
#include <utility>
#include <variant>

#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include "cluster/group/group_ids.h"
#include "cluster/meta/replica_id.h"
#include "tests/unit/catch.h"

namespace quorate::test {

using namespace cluster;

namespace {

constexpr std::chrono::milliseconds kSteward{50};

}  // namespace

NodeInWorld::NodeInWorld(std::string name, Metrics& metrics, Logger& logger)
    : name_(std::move(name)),
      metrics_(metrics),
      logger_(logger),
      dir_(std::make_unique<TempDir>()),
      post_(node_of) {
    move();
}

NodeInWorld::~NodeInWorld() {
    stop();
    for (const int socket : ports_)
        ::close(socket);
}

void NodeInWorld::open_links() {
    link::LinkOptions options;
    options.listen = address_;
    options.advertise = address_;
    auto started = link::LinkHost::start(options, *this, metrics_, logger_);
    REQUIRE(started.ok());
    links_ = std::move(*started);
}

void NodeInWorld::lose_disk() {
    REQUIRE(host_ == nullptr);
    dir_ = std::make_unique<TempDir>();
}

void NodeInWorld::move() {
    REQUIRE(links_ == nullptr);
    const int fresh = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    sockaddr_in at{};
    at.sin_family = AF_INET;
    at.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    socklen_t size = sizeof(at);
    const int on = 1;
    REQUIRE(::bind(fresh, reinterpret_cast<sockaddr*>(&at), size) == 0);
    REQUIRE(::setsockopt(fresh, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on)) == 0);
    REQUIRE(::getsockname(fresh, reinterpret_cast<sockaddr*>(&at), &size) == 0);
    ports_.push_back(fresh);
    address_ = "127.0.0.1:" + std::to_string(ntohs(at.sin_port));
}

void NodeInWorld::askers_show(std::vector<std::string> uris) {
    const std::lock_guard lock(mutex_);
    shown_uris_ = std::move(uris);
}

void NodeInWorld::miss(std::string bytes) {
    const std::lock_guard lock(mutex_);
    missed_ = std::move(bytes);
}

void NodeInWorld::lose_copy(GroupId group) {
    REQUIRE(host_ == nullptr);
    GroupHostOptions options;
    options.storage.data_dir = dir_->path();
    auto opened = GroupHost::open(options);
    REQUIRE(opened.ok());
    REQUIRE((*opened)->start().ok());
    std::promise<Status> removed;
    (*opened)->remove(group, [&removed](Status status) { removed.set_value(std::move(status)); });
    REQUIRE(removed.get_future().get().ok());
    (*opened)->stop();
}

void NodeInWorld::start(std::vector<std::string> seeds, uint32_t expect) {
    seeds_ = std::move(seeds);
    expect_ = expect;
    open_links();
    GroupHostOptions options;
    options.storage.data_dir = dir_->path();
    options.workers = 2;
    options.messages = &post_;
    auto opened = GroupHost::open(options);
    REQUIRE(opened.ok());
    host_ = std::move(*opened);
    meta_ = std::make_unique<MetaRunner>(Log(logger_, "meta"));
    machines_[kWildcardsGroup] = std::make_unique<sim::ToyMachine>();
    for (uint32_t shard = 0; shard < NodeWorld::kShards; ++shard)
        machines_[group_of(ShardId(shard))] = std::make_unique<sim::ToyMachine>();

    NodeControlOptions control;
    control.data_dir = dir_->path();
    control.bootstrap.name = name_;
    control.bootstrap.address = address_;
    control.bootstrap.seeds = seeds_;
    control.bootstrap.expect = expect_;
    control.bootstrap.layout = ShardLayout{NodeWorld::kShards, 0};
    control.seed = std::hash<std::string>{}(dir_->path());
    control.group.seed = control.seed;
    NodeControlHooks hooks;
    hooks.groups.machine = [this](GroupId group) { return machine(group); };
    hooks.groups.here = [this](GroupId id, Group* group) {
        if (group != nullptr) lead(id);
    };
    hooks.ask_grants = [this](const std::set<GroupId>& lost) {
        for (const GroupId group : lost) {
            const uint64_t version = meta_->view().state->group(group)->version;
            control_->asker().ask(GrantRepair{identity_->node, {{group, version}}},
                                  std::chrono::seconds(2), [](const Result<MetaAnswer>&) {});
        }
    };
    hooks.fenced = [this](const link::Fencing& fencing) {
        const std::lock_guard lock(mutex_);
        fenced_ = (fencing.superseded ? "superseded: " : "ended: ") + fencing.why;
    };
    hooks.left = [this](const std::string& why) {
        const std::lock_guard lock(mutex_);
        left_ = why;
    };
    hooks.speakers = [this](const std::vector<ReplicaId>& replicas) {
        host_->worker_of(kMetaGroup).post_reserved([this, replicas] {
            if (Group* group = host_->group(kMetaGroup)) group->set_known(replicas);
        });
    };
    hooks.peers = [this](const std::vector<PeerState>& peers) {
        const std::lock_guard lock(mutex_);
        peers_ = peers;
    };
    control_ = std::make_unique<NodeControl>(control, *host_, *links_, *meta_, hooks,
                                             Log(logger_, "node"));
    controlling_.store(control_.get());
    for (uint32_t shard = 0; shard < NodeWorld::kShards; ++shard)
        catch_up_[group_of(ShardId(shard))] = CatchUp(std::chrono::milliseconds(200));
    catch_up_[kMetaGroup] = catch_up_[kWildcardsGroup] = CatchUp(std::chrono::milliseconds(200));
    starting_ = std::async(std::launch::async, [this] { return bring_up(); });
}

Result<Incarnation> NodeInWorld::bring_up() {
    const auto entered = control_->enter();
    if (!entered.ok()) return entered.error();
    identity_ = *entered;
    if (Status added = control_->add_groups(); !added.ok()) return added.error();
    if (Status running = host_->start(); !running.ok()) return running.error();
    post_.connect(*links_, *host_);
    const Result<Incarnation> incarnation = control_->start_incarnation();
    const Status raised = incarnation.ok() ? control_->await_floor() : Status();
    return raised.ok() ? incarnation : raised.error();
}

bool NodeInWorld::starting() const {
    return starting_.valid() &&
           starting_.wait_for(std::chrono::seconds(0)) != std::future_status::ready;
}

Result<Incarnation> NodeInWorld::started() {
    REQUIRE(starting_.wait_for(std::chrono::seconds(90)) == std::future_status::ready);
    return starting_.get();
}

void NodeInWorld::stop() {
    if (control_ != nullptr) control_->stop_waiting();
    if (starting_.valid()) starting_.wait();
    if (control_ != nullptr) control_->stop();
    post_.disconnect();
    if (links_ != nullptr) links_->stop();
    if (host_ != nullptr) host_->stop();
    controlling_.store(nullptr);
    links_.reset();
    control_.reset();
    host_.reset();
    meta_.reset();
    machines_.clear();
    identity_.reset();
    const std::lock_guard lock(mutex_);
    fenced_.clear();
    left_.clear();
}

std::string NodeInWorld::fenced() const {
    const std::lock_guard lock(mutex_);
    return fenced_;
}

std::string NodeInWorld::left() const {
    const std::lock_guard lock(mutex_);
    return left_;
}

std::vector<PeerState> NodeInWorld::peers() const {
    const std::lock_guard lock(mutex_);
    return peers_;
}

bool NodeInWorld::leads_meta() {
    std::promise<bool> leads;
    std::future<bool> answer = leads.get_future();
    host_->worker_of(kMetaGroup).post_reserved([this, &leads] {
        std::promise<bool>(std::move(leads)).set_value(host_->group(kMetaGroup)->leading());
    });
    return answer.get();
}

bool NodeInWorld::reaches(Incarnation other) {
    return std::ranges::any_of(links_->states(), [other](const link::LinkState& link) {
        return link.traffic == TrafficClass::Consensus && link.heard == other && link.up_out;
    });
}

std::map<GroupId, ReplicaId> NodeInWorld::copies() {
    std::map<GroupId, ReplicaId> out;
    for (const GroupReport& report : host_->reports())
        out[report.id] = report.replica;
    return out;
}

StateMachine* NodeInWorld::machine(GroupId group) {
    if (group == kMetaGroup) return meta_.get();
    const auto found = machines_.find(group);
    return found == machines_.end() ? nullptr : found->second.get();
}

void NodeInWorld::on_batch(const link::StreamId& from, link::ReceivedBatch batch) noexcept {
    if (const std::lock_guard lock(mutex_); !missed_.empty()) {
        link::BatchReader items = batch.items();
        while (const auto item = items.next()) {
            if (as_text(*item).find(missed_) != std::string_view::npos) return;
        }
    }
    post_.arrived(from.peer.node, batch);
}

void NodeInWorld::on_question(const link::QuestionView& question, link::AnswerDoor door) noexcept {
    NodeControl* control = controlling_.load();
    if (control == nullptr) return;
    link::Asker from = question.from;
    {
        const std::lock_guard lock(mutex_);
        from.uris = shown_uris_;
    }
    control->on_question({question.kind, question.bytes, from}, std::move(door));
}

// On the worker of the group, again and again.
void NodeInWorld::lead(GroupId id) {
    Worker& worker = host_->worker_of(id);
    Group* group = host_->group(id);
    if (group == nullptr) return;
    if (group->leading() && stewards_.load()) lead_once(*group);
    worker.call_later(kSteward, [this, id] { lead(id); }).ignore_because("a test's");
}

void NodeInWorld::lead_once(Group& group) {
    CatchUp& sampled = catch_up_.at(group.id());
    sampled.sample(group.committed(), host_->worker_of(group.id()).clock().now());
    LedGroupView view;
    view.group = group.id();
    view.self = group.self();
    view.configuration = group.configuration();
    view.configuration_index = group.configuration_index();
    view.committed = view.configuration_index <= group.committed();
    view.transferring = group.transferring();
    for (const GroupFollower& follower : group.followers()) {
        if (!follower.recently_active || !sampled.caught_up(follower.match)) continue;
        view.caught_up.push_back(follower.replica);
        if (follower.priority == 0) view.unwilling.push_back(follower.replica);
    }
    const GroupStep step = next_step(*meta_->view().state, view);
    if (const auto* change = std::get_if<ChangeConfiguration>(&step)) {
        group.change(change->to).ignore_because("it comes again");
    } else if (const auto* transfer = std::get_if<TransferLeadership>(&step)) {
        group.transfer(transfer->to).ignore_because("it comes again");
    } else if (const auto* report = std::get_if<ReportConfigured>(&step)) {
        control_->asker().ask(Configured{group.id(), report->index, report->configuration},
                              std::chrono::seconds(2), [](const Result<MetaAnswer>&) {});
    }
}

NodeWorld::NodeWorld() {
    LogOptions log;
    log.to_stderr = true;
    log.level = std::getenv("NODE_WORLD_LOG") != nullptr ? LogLevel::Info : LogLevel::Error;
    auto opened = Logger::open(log);
    REQUIRE(opened.ok());
    logger_ = std::move(opened).value();
}

NodeInWorld& NodeWorld::add(const std::string& name) {
    nodes_.push_back(std::make_unique<NodeInWorld>(name, metrics_, *logger_));
    return *nodes_.back();
}

void NodeWorld::start_all(uint32_t expect) {
    for (const auto& node : nodes_)
        node->start(addresses(), expect);
}

std::vector<std::string> NodeWorld::addresses() const {
    std::vector<std::string> out;
    for (const auto& node : nodes_)
        out.push_back(node->address());
    return out;
}

}  // namespace quorate::test
