#pragma once
// The databases of `deploy -with`. Each is a separate job, so that deploying, reverting or stopping
// the application never restarts it.

#include "cli/context.h"

#include <string>

namespace nl::cli {

/// Fails unless `kind` is "postgres" or "redis".
Result<void> check_database_kind(std::string_view kind);
/// Returns true if the text is a job file from database_job_text().
bool is_database_job_file(std::string_view text);

/// Generates the database's job file. `kind` must be valid. `image` is that of PostgreSQL.
Result<std::string> database_job_text(
    const std::string& application, std::string_view kind, bool is_private, const std::string& image
);
/// Returns the contents of a file in templates/. The build generates this function.
std::string_view deploy_template(std::string_view name);

/// Starts a database of `job`, and waits until it is healthy.
/// `name` is the application's name in its job file, which differs from the ID for a preview.
Result<void> start_database(
    const Context& context,
    Api& api,
    const std::string& directory,
    const std::string& name,
    Doc job,
    const std::string& kind
);
/// Stops the databases of a registered preview.
Result<void> stop_preview_databases(Api& api, Doc preview);

}  // namespace nl::cli
