#include "broker/console/admin_calls.h"

#include <algorithm>
#include <condition_variable>
#include <deque>
#include <mutex>
#include <stop_token>
#include <system_error>
#include <thread>
#include <utility>

#include <grpcpp/channel.h>
#include <grpcpp/generic/generic_stub.h>
#include <pthread.h>

#include <fmt/format.h>

namespace quorate::broker::console {

// A thread stays for the next call, because a list takes a call for each page. One is added only
// when none is free, so their number follows the most calls that have run at a time.
class AdminCalls::Threads {
  public:
    // Throws std::system_error if it needs another thread and gets none.
    void run(std::function<void()> job) {
        const std::lock_guard lock(mutex_);
        if (idle_ <= jobs_.size())
            threads_.emplace_back([this](const std::stop_token& stop) { serve(stop); });
        jobs_.push_back(std::move(job));
        queued_.notify_one();
    }

  private:
    void serve(const std::stop_token& stop) {
        ::pthread_setname_np(::pthread_self(), "console-call");
        std::unique_lock lock(mutex_);
        for (++idle_; queued_.wait(lock, stop, [this] { return !jobs_.empty(); }); ++idle_) {
            --idle_;
            const std::function<void()> job = std::move(jobs_.front());
            jobs_.pop_front();
            lock.unlock();
            job();
            lock.lock();
        }
    }

    std::mutex mutex_;  // guards the rest
    std::condition_variable_any queued_;
    std::deque<std::function<void()>> jobs_;
    std::size_t idle_ = 0;
    std::vector<std::jthread> threads_;  // last: they use the rest
};

class AdminCalls::Call {
  public:
    Call(const AdminCalls& owner, ApiCall request) : owner_(owner), request_(std::move(request)) {
        context_.AddMetadata("authorization", "Bearer " + request_.token);
        const char* const prefix = rest() ? kRestPeerPrefix : kConsolePeerPrefix;
        context_.AddMetadata(kConsoleMetadata, owner.channel_.key + prefix + request_.peer);
        // The time in the queue counts.
        if (!live())
            context_.set_deadline(std::chrono::system_clock::now() + request_.method.deadline);
    }
    ~Call() {
        release();
        context_.TryCancel();
        std::unique_lock lock(mutex_);
        room_.wait(lock, [this] { return !started_ || progress_.done; });
    }
    Call(const Call&) = delete;
    Call& operator=(const Call&) = delete;

    [[nodiscard]] bool live() const { return request_.method.kind == Method::Kind::Live; }
    [[nodiscard]] bool rest() const { return request_.caller == Caller::Rest; }
    [[nodiscard]] bool started() const { return started_; }
    [[nodiscard]] bool released() const { return released_; }
    [[nodiscard]] bool running() const {
        const std::lock_guard lock(mutex_);
        return started_ && !progress_.done;
    }

    void start() {
        started_ = true;
        try {
            owner_.threads_->run([this] { finish(run()); });
        } catch (const std::system_error&) {
            finish(Failure{Code::ResourceExhausted, "the node cannot start another thread"});
        }
    }

    [[nodiscard]] Progress take() {
        const std::lock_guard lock(mutex_);
        buffered_ = 0;
        room_.notify_one();
        return {std::exchange(progress_.replies, {}), progress_.done, progress_.failure,
                std::move(progress_.response)};
    }

    // Cancelling does not interrupt a thread of the admin server. So any call but a live stream is
    // cancelled only at its next reply, and keeps its place among the running ones until then.
    void release() {
        if (live()) context_.TryCancel();
        const std::lock_guard lock(mutex_);
        released_ = true;
        room_.notify_one();
    }

  private:
    [[nodiscard]] std::optional<Failure> run() {
        grpc::CompletionQueue queue;
        std::optional<Failure> failure = exchange(queue);
        queue.Shutdown();
        while (completed(queue)) {
        }
        return failure;
    }

    [[nodiscard]] static bool completed(grpc::CompletionQueue& queue) {
        void* tag = nullptr;
        bool ok = false;
        return queue.Next(&tag, &ok) && ok;
    }

    [[nodiscard]] std::optional<Failure> exchange(grpc::CompletionQueue& queue) {
        grpc::GenericStub stub(owner_.channel_.channel);
        const auto stream = stub.PrepareCall(&context_, request_.method.path, &queue);
        stream->StartCall(this);
        std::optional<Failure> failure;
        if (completed(queue)) {
            const grpc::Slice slice(request_.request);
            stream->WriteLast(grpc::ByteBuffer(&slice, 1), grpc::WriteOptions(), this);
            static_cast<void>(completed(queue));  // a failure shows in the status
            for (grpc::ByteBuffer reply; !failure; reply.Clear()) {
                stream->Read(&reply, this);
                if (!completed(queue)) break;
                failure = deliver(reply);
            }
        }
        if (failure) context_.TryCancel();
        grpc::Status status;
        stream->Finish(&status, this);
        static_cast<void>(completed(queue));
        if (failure || status.ok()) return failure;
        if (status.error_code() == grpc::StatusCode::DEADLINE_EXCEEDED && overdue()) return late();
        return Failure{static_cast<Code>(status.error_code()), status.error_message()};
    }

    // Waits while the browser is behind.
    [[nodiscard]] std::optional<Failure> deliver(const grpc::ByteBuffer& reply) {
        std::vector<grpc::Slice> slices;
        if (!reply.Dump(&slices).ok()) return Failure{Code::Internal, "cannot read the reply"};
        std::string bytes;
        for (const grpc::Slice& slice : slices)
            bytes.append(reinterpret_cast<const char*>(slice.begin()), slice.size());
        Result<std::string> json = reply_to_json(request_.method, bytes);
        if (!json.ok()) return Failure{Code::Internal, json.error().message};
        if (request_.method.kind == Method::Kind::Unary) {
            gathered_.push_back(std::move(*json));
            return std::nullopt;
        }
        std::unique_lock lock(mutex_);
        while (!released_ && buffered_ >= kBufferedBytesMax) {
            if (overdue()) return late();
            room_.wait_for(lock, std::chrono::seconds(1));
        }
        if (released_) return Failure{Code::Internal, "cancelled"};
        buffered_ += json->size();
        progress_.replies.push_back(std::move(*json));
        owner_.wake_();
        return std::nullopt;
    }

    void finish(std::optional<Failure> failure) {
        Response response;
        if (!failure) response = response_of(request_.view, std::move(gathered_));
        const std::lock_guard lock(mutex_);
        progress_.response = std::move(response);
        progress_.done = true;
        progress_.failure = std::move(failure);
        room_.notify_all();  // for the destructor
        owner_.wake_();
    }

    [[nodiscard]] bool overdue() const {
        return std::chrono::system_clock::now() >= context_.deadline();
    }
    [[nodiscard]] Failure late() const {
        return {Code::DeadlineExceeded,
                fmt::format("no complete answer within {} s; a change may still take effect",
                            request_.method.deadline.count())};
    }

    const AdminCalls& owner_;
    const ApiCall request_;
    grpc::ClientContext context_;
    bool started_ = false;
    std::vector<std::string> gathered_;  // by its thread, for one response
    mutable std::mutex mutex_;
    std::condition_variable room_;
    bool released_ = false;     // written under mutex_, by the console's thread only
    Progress progress_;         // guarded by mutex_
    std::size_t buffered_ = 0;  // the same
};

AdminCalls::AdminCalls(ConsoleChannel channel, std::size_t streams_max, std::function<void()> wake)
    : channel_(std::move(channel)),
      streams_max_(streams_max),
      wake_(std::move(wake)),
      threads_(std::make_unique<Threads>()) {}

AdminCalls::~AdminCalls() = default;

Result<uint64_t> AdminCalls::start(ApiCall request) {
    const bool rest = request.caller == Caller::Rest;
    const auto streams = std::ranges::count_if(calls_, [rest](const auto& each) {
        return each.second->rest() == rest && each.second->live() && !each.second->released();
    });
    if (request.method.kind == Method::Kind::Live &&
        static_cast<std::size_t>(streams) >= (rest ? kRestStreamsMax : streams_max_)) {
        if (rest) return Error{ErrorCode::LimitExceeded, "too many live streams are open; end one"};
        return Error{ErrorCode::LimitExceeded,
                     fmt::format("too many live views are open on this node's console; close one "
                                 "or raise console.max_streams, which is {}",
                                 streams_max_)};
    }
    calls_.emplace(++last_id_, std::make_unique<Call>(*this, std::move(request)));
    schedule();
    return last_id_;
}

AdminCalls::Progress AdminCalls::take(uint64_t id) {
    return calls_.at(id)->take();
}

bool AdminCalls::done(uint64_t id) const {
    const Call& call = *calls_.at(id);
    return call.started() && !call.running();
}

void AdminCalls::release(uint64_t id) {
    calls_.at(id)->release();
    schedule();
}

void AdminCalls::schedule() {
    std::erase_if(calls_, [](const auto& each) {
        return each.second->released() && !each.second->running();
    });
    std::size_t browser_room = kRunningMax;
    std::size_t rest_room = kRestRunningMax;
    // The calls of each kind start in their order, so the running ones are counted first.
    for (const auto& [id, call] : calls_) {
        std::size_t& room = call->rest() ? rest_room : browser_room;
        if (!call->live() && (!call->started() || call->running())) {
            if (room == 0) continue;
            --room;
        }
        if (!call->started()) call->start();
    }
}

}  // namespace quorate::broker::console
