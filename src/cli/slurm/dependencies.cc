#include "cli/slurm/dependencies.h"

#include "cli/requests/wait.h"
#include "cli/slurm/cluster_view.h"
#include "cli/submit/shared_directories.h"
#include "model/runs/submitted.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>

#include <algorithm>
#include <cerrno>

namespace nl::cli {
namespace {

/// A holder that takes longer has been suspended, and must not block all later submissions.
constexpr Duration kSingletonLockTimeout = seconds(60);
constexpr Duration kSingletonLockPause = milliseconds(20);

bool is_singleton(const slurm::Request& request) {
    return std::ranges::count(
               request.dependencies, slurm::Dependency::Kind::Singleton, &slurm::Dependency::kind
           ) > 0;
}

Value dependency_on(const slurm::Job& job, const char* condition) {
    return Value::Map{
        {"Name", fmt::format("{}{}", model::kSubmissionDependency, job.id)}, {"Until", condition}
    };
}

}  // namespace

Result<Value::List> slurm_dependencies(Api& api, const slurm::Request& request) {
    std::vector<slurm::Dependency> numbered = request.dependencies;
    std::erase_if(numbered, [](const slurm::Dependency& one) {
        return one.kind == slurm::Dependency::Kind::Singleton;
    });
    slurm::JobFilter filter;
    for (const slurm::Dependency& dependency : numbered) {
        filter.jobs.push_back({.number = dependency.job});
    }
    std::vector<slurm::Job> jobs;
    if (!numbered.empty()) {
        NL_TRY(jobs, read_slurm_jobs(api, filter));
    }
    Value::List out;
    for (const slurm::Dependency& dependency : numbered) {
        const auto job = std::ranges::find(jobs, dependency.job, &slurm::Job::number);
        if (job == jobs.end()) {
            return failure(
                "--dependency: {} is not the number of one of your jobs or whole arrays",
                dependency.job
            );
        }
        constexpr std::array kConditions{"succeeded", "completed", "failed"};
        out.push_back(dependency_on(*job, kConditions.at(static_cast<std::size_t>(dependency.kind)))
        );
    }
    if (!is_singleton(request)) {
        return out;
    }
    NL_TRY(jobs, read_slurm_jobs(api, {.states = slurm::unfinished_states()}));
    const std::string user = own_user_name();
    for (const slurm::Job& job : jobs) {
        const bool is_listed =
            std::ranges::count(numbered, job.number, &slurm::Dependency::job) > 0;
        if (!is_listed && job.user == user && job.name() == request.options.text("job-name")) {
            out.push_back(dependency_on(job, "completed"));
        }
    }
    return out;
}

io::UniqueFd lock_singletons(const Context& context, const slurm::Request& request) {
    const std::string home = context.env().variable("HOME").value_or("");
    const std::string directory = home + "/.cache/nomad-lite";
    if (!is_singleton(request) || home.empty() || !make_private_directories(directory)) {
        return {};
    }
    const std::string path = directory + "/singleton.lock";
    io::UniqueFd file(::open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, S_IRUSR | S_IWUSR));
    Wait wait(
        context.env(), nullptr, {.timeout = kSingletonLockTimeout, .interval = kSingletonLockPause}
    );
    while (file && wait.next_round() && ::flock(file.get(), LOCK_EX | LOCK_NB) != 0 &&
           errno == EWOULDBLOCK) {
    }
    return file;
}

}  // namespace nl::cli
