#pragma once
// A node's preparations for an allocation and its tasks (directories, networks, artifacts, volumes,
// secrets) and the starts of tasks: how long they take, by Nomad's names of the hooks that do the
// same, and as steps of the trace that the allocation belongs to, which the task finds in its
// environment. Belongs to the node's loop.

#include "base/time.h"
#include "client/effects.h"
#include "telemetry/registry.h"
#include "telemetry/traces/first_output.h"
#include "telemetry/traces/tracer.h"

#include <map>
#include <string>
#include <string_view>

namespace nl::telemetry {

class HookTimes {
public:
    /// What the node asks for; tasks that start are given their trace.
    void begun(client::Effects& effects, Instant now);
    /// What comes back; anything that is no end of a preparation is passed over.
    void ended(const client::Event& event, Instant now);

    /// By allocation. Any thread.
    TraceTable& traces() { return traces_; }

private:
    struct Running {
        /// "alloc_hook.prerun" or "task_hook.prestart".
        std::string_view kind;
        std::string_view hook;
        Instant begun;
        Step step;
    };
    struct Figures {
        Timer& elapsed;
        Counter& success;
        Counter& failed;
    };
    /// None while no traces are wanted.
    TraceContext trace_of(const Uuid& alloc) const;
    void begin(std::map<Ticket, Running>& running, Ticket ticket, Running hook, const Uuid& alloc);
    void end(
        std::map<Ticket, Running>& running, Ticket ticket, const std::string& error, Instant now
    );
    const Figures& figures_of(const Running& hook);

    TraceTable traces_;
    // As many as the node has calls under way.
    std::map<Ticket, Running> files_;
    std::map<Ticket, Running> networks_;
    std::map<Ticket, Step> starts_;
    /// By the hook's name.
    std::map<std::string_view, Figures> figures_;
    FirstOutputs outputs_;
};

}  // namespace nl::telemetry
