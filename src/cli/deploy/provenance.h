#pragma once
// Records where a job came from: its project, so that another project cannot replace it by
// accident, and the git commit of its images.

#include "cli/context.h"

#include <string>
#include <vector>

namespace nl::cli {

/// Runs git in `directory` and returns its trimmed output; empty if it fails.
std::string git_output(const std::string& directory, std::vector<std::string> arguments);
/// Returns true if the hook of `deploy -hook` runs this command in a temporary directory.
bool is_git_push(const Context& context);

/// Returns the last line for a new job file, which identifies the project by its git remote or its
/// path. For a job that the user chose to update, it repeats that job's line.
Result<std::string> project_comment(
    const Context& context, Api& api, const std::string& directory, const std::string& job
);
/// Returns the ID from that line of a job file, or "".
std::string project_id_in(std::string_view text);
/// Fails if the `registered` job belongs to another project than `job`, which was parsed from
/// `text`.
Result<void> check_same_project(
    Api& api, Doc registered, Doc job, const std::string& text, bool is_new_file
);
/// Fails if the `registered` job was edited in the web interface, and `text` lacks that edit.
Result<void> check_no_web_edit(Api& api, Doc registered, const std::string& text);
/// Fails if another job already publishes one of the host names and paths of `job`.
Result<void> check_hosts_are_free(Api& api, Doc job);
/// Fails if `job` adds a service whose name another job has too, because the jobs' names overlap.
Result<void> check_service_names_are_free(Api& api, Doc job, Doc registered);

/// Returns the checked-out commit, with "-dirty" if files have changed; empty outside of git.
std::string current_commit(const Context& context, const std::string& directory);
/// Labels the tasks that use one of `images`. An image that `registered` already uses keeps its
/// label, because a new label would restart the task.
void label_with_commit(
    Value& job, const StringMap& images, const std::string& commit, Doc registered
);

/// Returns true if the image is the task's container, or one of its artifacts.
bool task_uses_image(Doc task, const std::string& image);
/// Returns the tasks of all groups.
std::vector<Doc> tasks_of_job(Doc job);
/// Returns the job file and variables with which the registered `job` was submitted, or null.
Result<Value> registered_submission(Api& api, Doc job);
/// Returns only that file; empty if it is not known.
Result<std::string> registered_source(Api& api, Doc job);

}  // namespace nl::cli
