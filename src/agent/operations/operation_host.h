#pragma once
// Runs the moves, restores and removals (server/operations) while this server is the leader. It
// uses one of the API's loops, and sleeps while no operation is running.

#include "agent/http/api_pump.h"

#include <memory>

namespace nl::agent {

class OperationHost {
public:
    /// `pump` must have been started, and must outlive this object.
    explicit OperationHost(ApiPump& pump);
    /// Steps in flight may still take effect. The next leader repeats them.
    ~OperationHost();
    OperationHost(const OperationHost&) = delete;
    OperationHost& operator=(const OperationHost&) = delete;

private:
    class Worker;
    /// Shared with the callbacks that are running.
    std::shared_ptr<Worker> worker_;
};

}  // namespace nl::agent
