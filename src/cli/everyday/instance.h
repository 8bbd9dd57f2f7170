#pragma once
// Chooses the running instance for a command that works inside one.

#include "cli/everyday/target.h"

namespace nl::cli {

struct RunningInstance {
    std::string allocation;
    std::string task;
};

/// Finds the instance that `[JOB] [SERVICE]` means, as `exec` does. Instead of the job, the first
/// name may also be a submission's name or an allocation's ID.
class InstanceFinder {
public:
    /// `api` must outlive the result. Its later calls go to the job's namespace and region.
    static Result<InstanceFinder> open(
        const Context& context, Api& api, const std::vector<std::string>& names
    );

    /// Returns the same instance as before while that runs, and then its successor.
    Result<RunningInstance> find();
    /// Returns every replica that runs and is to stay, or only the one that the user has named.
    Result<std::vector<RunningInstance>> find_all();
    const std::string& service_name() const { return service_.name; }

private:
    InstanceFinder(const Context& context, Api& api) : context_(&context), api_(&api) {}

    const Context* context_;
    Api* api_;
    CommandTarget target_;
    JobService service_;
    std::string allocation_;
    /// The user has named the allocation.
    bool is_pinned_{};
};

}  // namespace nl::cli
