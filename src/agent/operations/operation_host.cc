#include "agent/operations/operation_host.h"

#include "agent/http/buffered_response.h"
#include "api/operations/operation_record.h"
#include "api/operations/operation_steps.h"
#include "base/contain.h"
#include "io/clock.h"
#include "io/log.h"
#include "server/operations/operation_runner.h"

#include <algorithm>
#include <utility>

namespace nl::agent {
namespace {

/// How often a server with running operations checks whether it has become the leader.
constexpr Duration kOperationLeaderPoll = milliseconds(250);
/// The pause after an internal error, or while the record cannot be read.
constexpr Duration kOperationHostRetry = seconds(1);

}  // namespace

/// Accessed only on `loop_`.
class OperationHost::Worker : public std::enable_shared_from_this<Worker> {
public:
    explicit Worker(ApiPump& pump) : pump_(pump), loop_(pump.pick_loop()) {}

    /// Returns a function that calls tick() on the loop. It may be called on any thread.
    std::function<void()> waker() {
        return [weak = weak_from_this()] {
            if (const auto self = weak.lock()) {
                self->loop_.must_post([weak] {
                    if (const auto alive = weak.lock()) {
                        alive->tick();
                    }
                });
            }
        };
    }

private:
    void tick() {
        const auto due = contain("operation", [this] { return advance(); });
        if (!due) {
            restart(Term{});
        }
        loop_.cancel(std::exchange(timer_, 0));
        if (const Instant at = due.value_or(io::now() + kOperationHostRetry);
            at != Instant::max()) {
            timer_ = loop_.run_at(at, waker());
        }
    }

    /// Returns when it is to be called again, unless the record changes or a step finishes before.
    Instant advance() {
        ApiBackend& backend = pump_.backend();
        const api::Context context = backend.context();
        const auto list = context.state ? api::stored_operations(context)
                                        : fail(ErrorCode::Unavailable, "there is no state yet");
        if (!list) {
            return context.now + kOperationHostRetry;
        }
        if (unwatch_) {
            unwatch_();
        }
        unwatch_ = backend.watch({api::watch_operations()}, context.state.index(), waker());
        const Term term = backend.leader().self ? context.cluster.term : Term{};
        if (term != term_) {
            restart(term);
            // The context may be older than the start of the term.
            return context.now;
        }
        if (term == Term{}) {
            return std::ranges::any_of(list->operations, server::is_running)
                       ? context.now + kOperationLeaderPoll
                       : Instant::max();
        }
        for (const auto& [id, step] :
             runner_.tick(*list, context.state, context.now, context.wall, context.rng())) {
            start_step(id, step);
        }
        return runner_.next_deadline();
    }

    void restart(Term term) {
        term_ = term;
        runner_ = {};
        ++generation_;
    }

    void start_step(const std::string& id, const server::OperationStep& step) {
        if (const auto* store = std::get_if<server::step::Store>(&step);
            store != nullptr && !server::is_running(store->operation)) {
            io::log_info(
                "server",
                "{} has ended as {}{}{}",
                server::describe_operation(store->operation),
                store->operation.status,
                store->operation.error.empty() ? "" : ": ",
                store->operation.error
            );
        }
        const auto done =
            [weak = weak_from_this(), id, generation = generation_](api::Response response) {
                const auto self = weak.lock();
                if (!self) {
                    return;
                }
                auto result = api::result_of_operation_step(std::move(response));
                self->loop_.must_post([weak, id, generation, result = std::move(result)]() mutable {
                    const auto alive = weak.lock();
                    if (alive && alive->generation_ == generation) {
                        alive->runner_.finish_step(id, std::move(result));
                        alive->tick();
                    }
                });
            };
        pump_.carry_out(
            api::perform_operation_step(step, pump_.backend().context()),
            {.sink = std::make_shared<BufferedResponse>(done)}
        );
    }

    ApiPump& pump_;
    io::EventLoop& loop_;
    server::OperationRunner runner_;
    /// The term in which this server leads, or zero.
    Term term_;
    /// Tells the results that `runner_` waits for from those of its predecessors.
    std::uint64_t generation_{};
    io::EventLoop::TimerId timer_{};
    std::function<void()> unwatch_;
};

OperationHost::OperationHost(ApiPump& pump) : worker_(std::make_shared<Worker>(pump)) {
    worker_->waker()();
}

OperationHost::~OperationHost() = default;

}  // namespace nl::agent
