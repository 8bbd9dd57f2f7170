#pragma once
// Resolves the arguments `[JOB] [SERVICE...]` of the everyday commands. The job defaults to the
// project of the working directory.

#include "cli/context.h"
#include "cli/everyday/project.h"
#include "cli/everyday/services.h"

#include <optional>
#include <string>
#include <vector>

namespace nl::cli {

struct CommandTarget {
    std::string id{};
    /// Null only with TargetRule::allows_undeployed.
    Value job{};
    /// Empty for the whole job.
    std::vector<JobService> services{};
    /// The arguments after the names, with TargetRule::allows_rest.
    std::vector<std::string> rest{};
    /// Set if the job is the directory's, even if the user has named it.
    std::optional<DirectoryProject> project{};
    /// True if the user did not name the job.
    bool is_inferred{};
};

struct TargetRule {
    /// Names must then be exact and unambiguous.
    bool changes_job{};
    /// The command refuses a service, so the project's name wins over a service of the same name.
    bool needs_whole_job{};
    /// At most one service is read, and other words are left to the command.
    bool allows_rest{};
    bool allows_undeployed{};
    /// The command reaches into a task, so a name never leaves the selected environment.
    bool enters_task{};
};

class TargetResolver {
public:
    /// Both must outlive this object.
    TargetResolver(const Context& context, Api& api) : context_(context), api_(api) {}

    /// Resolves the command's arguments, and directs later calls to the job's namespace and region.
    Result<CommandTarget> resolve(const TargetRule& rule);

    /// The directory is read only once.
    const Result<std::optional<DirectoryProject>>& project();
    /// Returns true if the directory's project has such a service.
    bool is_local_service(const std::string& name);
    /// Returns the error for a name that is neither a job nor a service. It lists the names.
    std::unexpected<Error> unknown_name(const std::string& name);
    /// Returns the job that the first argument names in the selected environment.
    Result<std::string> job_in_environment(const std::string& name, const TargetRule& rule);

private:
    Result<CommandTarget> choose_job(const TargetRule& rule);
    Result<CommandTarget> project_target(const TargetRule& rule, bool is_inferred);
    Result<CommandTarget> other_job_target(Doc stub);
    const DirectoryProject* usable_project();

    const Context& context_;
    Api& api_;
    std::optional<Result<std::optional<DirectoryProject>>> project_;
};

/// Returns the list entry of the job with exactly that ID, or null. With `allows_prefix`, the only
/// job whose ID starts with it counts too.
Result<Value> find_job_entry(Api& api, const std::string& id, bool allows_prefix = false);

/// Fails if the job was inferred, and Compose would have chosen another project.
Result<void> check_compose_project_name(const Context& context, const CommandTarget& target);

/// Call it before a change. It names an inferred job and its cluster on standard error, as in
/// "Restarting web of job…". It fails if the user may mean another job (release/target.h).
Result<void> announce_change(
    const Context& context,
    Api& api,
    const CommandTarget& target,
    std::string_view doing,
    release::Effect effect = release::Effect::Changes
);
/// Call it before a read. It warns if the user may mean another job.
void mention_preview(const Context& context, Api& api, const CommandTarget& target);

/// Names the project's other environments when the command ends.
void mention_environments(const Context& context, Api& api, const CommandTarget& target);

/// Returns the error for a word that is not a service of the job. It lists the names.
std::unexpected<Error> unknown_service(Doc job, const std::string& name);

/// Says how to stop only that service.
std::string advice_to_stop_service(const Context& context, Doc job, const JobService& service);
/// If a command wanted a job, but `typed` is a service of the directory's project, it prints what
/// to run instead.
void explain_service_name(const Context& context, const std::string& typed);

}  // namespace nl::cli
