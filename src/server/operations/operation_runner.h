#pragma once
// Runs an OperationMachine for each running operation. A server makes a new runner whenever it
// becomes the leader. Pure.

#include "server/operations/operation_list.h"
#include "server/operations/operation_machine.h"

#include <map>
#include <string>
#include <utility>
#include <vector>

namespace nl::server {

class OperationRunner {
public:
    /// Returns the steps to start, by operation ID. None of them is step::Wait.
    std::vector<std::pair<std::string, OperationStep>> tick(
        const OperationList& list,
        const state::Snapshot& snapshot,
        Instant now,
        WallTime wall,
        Rng rng
    );
    /// Call once for each step, and then call tick() with a snapshot that includes its writes.
    void finish_step(const std::string& id, Result<Bytes> result);
    /// Returns when tick() is due, unless a step finishes or the list changes before.
    Instant next_deadline() const;

private:
    struct Running {
        OperationMachine machine;
        /// Instant::max() while a step is in flight.
        Instant due;
    };
    std::map<std::string, Running> running_;
};

}  // namespace nl::server
