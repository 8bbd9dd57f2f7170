#pragma once
// Determines which job a deployment changes: production's, an environment's or a preview.

#include "cli/deploy/project_job_file.h"
#include "model/job/job.h"

#include <optional>
#include <string>

namespace nl::cli {

class JobIdentity {
public:
    JobIdentity(Context& context, Api& api, const std::string& directory, ProjectJobFile& source)
        : context_(context), api_(api), directory_(directory), source_(source) {}

    /// Call it before the other functions.
    Result<void> find_registered_job(Doc draft);
    /// Fails if the user may mean another job or cluster.
    Result<void> check_target(Doc draft);
    /// Fails if an environment would take over another job.
    Result<void> check_environment();
    Result<int> stop_preview();
    /// Converts the job to a preview if -preview is set.
    Result<Value> as_deployed(Value job);

    bool is_preview() const { return context_.flags().given("preview"); }
    /// The job's name in the file, and the registered ID. They differ for a preview.
    const std::string& name() const { return name_; }
    const std::string& id() const { return id_; }
    /// Returns the name of production's job.
    std::string project_name() const;
    /// Both return the job before this deployment, or null if it is new.
    const Value& before() const { return before_; }
    const model::Job* registered() const { return registered_ ? &*registered_ : nullptr; }
    /// The type of the check of the running version, if the job file was generated again.
    const std::string& running_check() const { return running_check_; }

private:
    const std::string& environment() const { return source_.selection().environment; }
    Result<std::string> job_id() const;
    /// Returns true if a version of the job runs, or one that was stopped had become healthy.
    Result<bool> has_been_healthy();
    /// A preview writes no job file that would keep its -name, but its job has the project's ID.
    Result<void> find_preview_with_other_name();

    Context& context_;
    Api& api_;
    const std::string& directory_;
    ProjectJobFile& source_;
    std::string name_;
    std::string id_;
    Value before_;
    std::optional<model::Job> registered_;
    std::string running_check_;
};

}  // namespace nl::cli
