#pragma once
// Where evaluations are scheduled: short passes by whoever hands them out, others on this server's
// own workers while one of them is idle, else on those of the other servers, whose state is the
// same and whose answer is only a proposal to the leader's plan applier. What another server does
// not answer is done here. Who works on what is decided on the leader's loop; the workers (one
// thread each) own nothing.

#include "agent/consensus/applier_host.h"
#include "io/grpc/grpc_server.h"
#include "io/grpc/peer_client.h"
#include "io/loop.h"
#include "server/leader.h"

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace nl::agent {

class SchedulerPool {
public:
    /// The method of other servers' calls that answer() takes.
    static constexpr const char* kMethod = "schedule";

    struct Parts {
        io::PeerClient& peers;
        io::EventLoop& leader_loop;
        /// On the leader's loop: finished work, and another number of workers.
        std::function<void(server::LeaderEvent)> handle;
    };
    /// Another server that may schedule.
    struct Other {
        ServerId id;
        std::string address;
        std::size_t count{0};
    };

    /// Starts `workers` threads.
    SchedulerPool(std::size_t workers, Parts parts);
    ~SchedulerPool();
    SchedulerPool(const SchedulerPool&) = delete;
    SchedulerPool& operator=(const SchedulerPool&) = delete;

    /// The state is there: the pool may answer the leader. Once.
    void attach(ApplierHost& applier) { applier_ = &applier; }
    void stop();
    std::size_t size() const { return workers_.size(); }

    // On the leader's loop.
    /// The plan, if the pass is shorter than waking a worker for it; else run() is to be called.
    std::optional<server::EvalDone> run_at_once(const server::EvalWork& work) const;
    void run(server::EvalWork work);
    /// Those that are well now.
    void set_others(std::vector<Other> others);

    // Any thread.
    /// `done` is called on the leader's loop.
    void limit(std::size_t active, std::set<std::string> kinds, std::function<void()> done);
    /// Work of the leader, which is another server.
    void answer(const io::InboundCall& call, const std::shared_ptr<io::Responder>& responder);

    /// For metrics: evaluations that other servers worked on for this one, and this one for
    /// another.
    std::uint64_t sent_to_others() const { return sent_to_others_; }
    std::uint64_t done_for_leader() const { return done_for_leader_; }

private:
    struct OtherServer {
        Other server;
        std::size_t busy{0};
    };
    /// How many of this server's own may do it.
    std::size_t workers_for(const server::EvalWork& work) const;
    void run_here(server::EvalWork work, std::size_t active);
    void run_elsewhere(OtherServer& other, server::EvalWork work);
    void end_elsewhere(ServerId id, Result<model::Plan> plan, server::EvalWork work);
    void release_held();

    Parts parts_;
    std::vector<std::unique_ptr<io::EventLoop>> workers_;
    std::atomic<ApplierHost*> applier_{nullptr};
    std::atomic<unsigned> next_worker_{0};
    std::atomic<std::uint64_t> sent_to_others_{0};
    std::atomic<std::uint64_t> done_for_leader_{0};

    // The leader loop's own.
    std::vector<OtherServer> others_;
    /// Evaluations with this server's own workers for itself.
    std::size_t busy_here_{0};
    std::size_t told_{0};
    /// Which of the workers work, on what (empty: everything), and what waits until they may: at
    /// most as much as the broker hands out at a time.
    std::size_t active_{SIZE_MAX};
    std::set<std::string> kinds_;
    std::vector<server::EvalWork> held_;
};

}  // namespace nl::agent
