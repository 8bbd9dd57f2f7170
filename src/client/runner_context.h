#pragma once
// What a runner is given with every input: the node it runs on, the time, chance, tickets, and
// where its effects go. Borrowed for the length of the call.

#include "base/rng.h"
#include "client/effects.h"
#include "client/recent_environments.h"
#include "client/service_batcher.h"
#include "client/tickets.h"
#include "client/watches.h"
#include "expr/zone.h"
#include "model/job/job.h"
#include "model/node.h"

#include <algorithm>
#include <memory>
#include <set>
#include <string>
#include <vector>

namespace nl::client {

struct CsiNode;

struct RunnerSettings {
    std::string region;
    std::string alloc_root;
    std::string parent_cgroup;
    Duration max_kill_timeout;
    /// False if that limit applies only to batch jobs.
    bool limits_service_kill_timeout{};
    Duration kill_timeout(const model::Job& job, const model::Task& task) const {
        return limits_service_kill_timeout || job.type.ends_with("batch")
                   ? std::min(task.kill_timeout, max_kill_timeout)
                   : task.kill_timeout;
    }
    /// Template functions that jobs may not use, and whether files stay within the task.
    std::vector<std::string> template_denied{"executeTemplate", "plugin", "writeToFile"};
    bool template_sandbox{true};
    /// How long templates without a `wait` of their own stay quiet after a change, and between what
    /// those with one have to stay.
    model::WaitConfig template_wait{};
    model::WaitConfig template_wait_bounds{};
    /// Users that tasks may not have, with the drivers this holds for.
    std::vector<std::string> denied_users{"root", "Administrator"};
    std::vector<std::string> user_checked_drivers{"exec", "qemu", "java"};
    /// The agent's variables that jobs may refer to: those for raw_exec, and those for the other
    /// drivers without images.
    StringMap host_env{};
    StringMap shared_env{};
    const StringMap* host_env_of(std::string_view driver) const {
        return has_images(driver) ? nullptr : driver == "raw_exec" ? &host_env : &shared_env;
    }
    /// For tasks with a schedule; without a source only UTC is known.
    std::shared_ptr<const expr::ZoneSource> zones{};
    /// The node's own zone; "" is UTC.
    std::string local_zone{};
    /// The clusters that the node's configuration names.
    VaultSettings vault{};
    /// The machine has rebooted since the servers last sent this node its allocations.
    bool rebooted{};
    /// Allocations that have crashed the agent repeatedly. Their tasks fail without running hooks.
    std::set<Uuid> crashing_allocs{};
    /// How long a step's outputs may wait for their store.
    Duration output_timeout = hours(1);
};

struct RunnerContext {
    const RunnerSettings& settings;
    const model::Node& node;
    /// Allocations that the node holds.
    std::size_t allocs;
    Tickets& tickets;
    ServiceBatcher& services;
    Watches& watches;
    Rng& rng;
    Now now;
    /// Whether the servers have said, since this agent began, what the node is to have.
    bool servers_heard;
    Effects& out;
    /// The node's; only allocations with CSI plugins or volumes look at it.
    const CsiNode* csi{};
    /// The steps that the node's templates have taken since the node last reset this counter. Only
    /// allocations with templates use it.
    std::size_t* template_steps{};
    /// Only tasks that run as their submitter use it.
    RecentEnvironments* environments{};
};

}  // namespace nl::client
