// Creates an allocation's network once its directory exists, and removes it when it terminates.
#include "base/in_progress.h"
#include "client/alloc/alloc_runner.h"
#include "client/environment/localhost_ports.h"
#include "client/lifecycle/task_events.h"
#include "model/job/localhost_ports.h"

#include <algorithm>
#include <utility>

namespace nl::client {

model::NetworkResource AllocRunner::expanded_network(const RunnerContext& c) const {
    model::NetworkResource out = group_->networks.front();
    TaskEnv env = env_of(c, group_->tasks.front());
    // Network plugins run on the host, so they get the allocation's top-level directory.
    env.add({{"NOMAD_ALLOC_DIR", c.settings.alloc_root + "/" + alloc_->id.str()}});
    out.hostname = env.expand(out.hostname);
    if (out.dns) {
        env.expand_in(*out.dns);
    }
    if (out.cni) {
        for (auto& [name, value] : out.cni->args) {
            value = env.expand(value);
        }
    }
    return out;
}

void AllocRunner::coordinate_network(RunnerContext& c) {
    if (network_phase_ == Network::Ready && std::ranges::any_of(tasks_, [](const auto& runner) {
            return runner->waits_for_network();
        })) {
        network_phase_ = Network::Wanted;
    }
    const bool made = network_phase_ == Network::Asked || network_phase_ == Network::Ready;
    if (terminal() && (made || (network_phase_ == Network::Wanted && restored_))) {
        network_phase_ = Network::Gone;
        c.out.networks.push_back({c.tickets.issue(alloc_->id), alloc_->id, TearDownNetwork{}});
        return;
    }
    if (network_phase_ != Network::Wanted || !directory_ready_ || terminal()) {
        return;
    }
    network_phase_ = Network::Asked;
    network_ticket_ = c.tickets.issue(alloc_->id);
    SetUpNetwork work;
    work.network = expanded_network(c);
    work.ports = ports_to_map(*alloc_, *group_);
    if (work.network.mode != "bridge") {
        // A CNI plugin would also map a loopback port that is taken.
        std::erase_if(work.ports, [](const model::AllocatedPortMapping& port) {
            return port.label.starts_with(model::kLocalhostPortPrefix);
        });
    }
    for (const auto& runner : tasks_) {
        if (runner->task().driver == "docker") {
            work.engine = "docker";
        }
    }
    work.labels = {
        {"NOMAD_ALLOC_ID", alloc_->id.str()},
        {"NOMAD_GROUP_NAME", alloc_->task_group},
        {"NOMAD_JOB_ID", alloc_->job_id},
        {"NOMAD_NAMESPACE", alloc_->namespace_},
        {"NOMAD_REGION", c.settings.region}
    };
    c.out.networks.push_back({*network_ticket_, alloc_->id, std::move(work)});
}

void AllocRunner::on_network(RunnerContext& c, const NetworkDone& event) {
    const InProgress marker(WorkKind::Allocation, alloc_->id);
    if (!network_ticket_ || *network_ticket_ != event.ticket || network_phase_ != Network::Asked) {
        return;
    }
    network_ticket_.reset();
    if (event.result) {
        network_phase_ = Network::Ready;
        network_ = std::make_shared<const NetworkState>(*event.result);
        if (event.made) {
            // The address may have changed.
            services_.changed();
        }
        for (const auto& runner : tasks_) {
            runner->use_network(c, network_, event.made);
        }
        status_changed_ = true;
    } else if (network_) {
        // The network's owner may be briefly unreachable.
        network_phase_ = Network::Ready;
        for (const auto& runner : tasks_) {
            runner->network_failed(c, event.result.error().message);
        }
    } else {
        fail_because(fmt::format(
            "failed to setup alloc: pre-run hook \"network\" failed: {}",
            event.result.error().message
        ));
        const model::TaskEvent reason = events::setup_failure(why_ended_);
        for (const auto& runner : tasks_) {
            // This recovered task is running in a network that no longer exists.
            if (runner->running()) {
                runner->kill(c, reason, true);
            } else {
                runner->abandon(c, reason);
            }
        }
        status_changed_ = true;
    }
    coordinate(c);
}

}  // namespace nl::client
