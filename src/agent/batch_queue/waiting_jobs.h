#pragma once
// Jobs of the batch queue that come after others: while this server leads, it lets each one go or
// ends it as soon as that is decided. Runs on the batch queue's loop and ends with it.

#include "agent/http/api_backend.h"
#include "io/loop.h"

#include <cstdint>
#include <functional>
#include <map>
#include <string>

namespace nl::agent {

class WaitingJobs {
public:
    /// Begins to look whether this server leads.
    WaitingJobs(ApiBackend& server, io::EventLoop& loop);

    /// Such a job was accepted. Any thread.
    void add(const std::string& id);

private:
    void follow_leadership();
    /// Lets a job go, ends it, or waits for what decides that.
    void look_at(const std::string& id);

    ApiBackend& server_;
    io::EventLoop& loop_;

    // The loop's own.
    /// 0 while this server does not lead.
    std::uint64_t leading_term_{0};
    /// What ends the watch of each job.
    std::map<std::string, std::function<void()>> waiting_;
};

}  // namespace nl::agent
