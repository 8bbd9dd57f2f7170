#pragma once
// The servers' autoscaler (server/autoscaling/autoscaler.h) with what it needs to act: while this
// server leads it measures for each policy whose turn it is, and scales through the API's own
// handler, so that admission policies and limits hold for it as for anybody. It also tells
// operators what it makes of a policy. On a thread of its own, which begins with the first need.

#include "agent/autoscaling/autoscaler_settings.h"
#include "agent/autoscaling/prometheus.h"
#include "agent/http/api_backend.h"
#include "api/outcome.h"
#include "io/loop.h"
#include "server/autoscaling/autoscaler.h"

#include <atomic>
#include <cstddef>
#include <functional>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <vector>

namespace nl::agent {

class AutoscalerHost {
public:
    /// The backend outlives this.
    AutoscalerHost(AutoscalerSettings settings, ApiBackend& backend);
    AutoscalerHost(const AutoscalerHost&) = delete;
    AutoscalerHost& operator=(const AutoscalerHost&) = delete;
    ~AutoscalerHost() { stop(); }

    // Any thread.
    /// This server leads, and its state holds everything committed before.
    void lead();
    void retire();
    /// What is measured for a policy now and what follows from it, as JSON, without acting. Also
    /// while the autoscaler is switched off.
    void ask(const api::AskAutoscaler& call, std::function<void(api::ServerAnswered)> done);
    void stop();

private:
    struct Measuring;
    using Measured = std::function<void(const server::ScalingLook&)>;

    void begin();
    void watch_policies();
    void act();
    void arm();
    void measure(server::ScalingLook look, Measured done);
    void ask_nodes(const std::shared_ptr<Measuring>& measuring);
    void take_use(const std::shared_ptr<Measuring>& measuring, const api::StreamInput& input);
    void end_use(Measuring& measuring);
    void end_part(Measuring& measuring);
    void decide(const server::ScalingLook& look);
    void tell_failures(const server::ScalingLook& look, const server::ScalingReport& report);
    void scale(const server::ScalingOrder& order);
    void carry_out(api::Outcome outcome, const server::ScalingOrder& order);
    void scaled(const server::ScalingOrder& order, const Result<void>& result);
    api::Context context_of_server() const;

    ApiBackend& backend_;
    std::vector<std::unique_ptr<PrometheusSource>> sources_;
    bool is_enabled_;
    std::once_flag begun_;
    std::atomic<bool> stopping_{false};

    // The loop's own.
    server::Autoscaler autoscaler_;
    bool leads_{false};
    /// Ends the watch of the policies.
    std::function<void()> unwatch_;
    io::EventLoop::TimerId timer_{0};
    /// Policies whose checks fail, and were told to fail.
    std::set<std::string> failing_;

    io::EventLoop loop_;
};

}  // namespace nl::agent
