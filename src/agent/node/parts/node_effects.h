#pragma once
// Hands what the node's core answers to whoever does it: local state first, then files, drivers,
// networks, the servers, reads and checks. Parts that follow the core's events see them here.
//
// Owns: nothing, and has no thread.
// Needs: every part that it names, for as long as the node's loop runs.
// Threads: the node's loop.

#include "agent/node/parts/node_drivers.h"
#include "agent/node/parts/node_loop.h"
#include "agent/node/parts/node_metrics.h"
#include "agent/node/parts/node_names.h"
#include "agent/node/parts/node_session.h"
#include "agent/node/parts/node_setup.h"
#include "agent/node/parts/node_storage.h"
#include "agent/node/parts/session_calls.h"
#include "agent/node/parts/task_programs.h"
#include "agent/node/parts/task_table.h"
#include "agent/node/vault_host.h"
#include "drivers/checks.h"
#include "drivers/csi/csi_host.h"
#include "telemetry/hook_times.h"

namespace nl::agent {

class NodeEffects {
public:
    struct Needs {
        const NodeSetup* setup;
        NodeLoop* loop;
        telemetry::HookTimes* hook_times;
        env::BlobStore* local_state;
        TaskTable* tasks;
        NodeStorage* storage;
        NodeDrivers* drivers;
        NodeNames* names;
        NodeSession* session;
        SessionCalls* calls;
        drivers::CheckProber* checks;
        TaskPrograms* programs;
        VaultHost* vault;
        drivers::CsiHost* csi;
        NodeMetrics* metrics;
    };

    explicit NodeEffects(const Needs& needs) : parts_(needs) {}

    /// Before the core gets it.
    void note(const client::Event& event) const;
    void carry_out(client::Effects effects) const;

private:
    void store(client::Effects& effects) const;
    void send(const client::Effects& effects) const;
    void look_at_disk() const;

    Needs parts_;
};

}  // namespace nl::agent
