#pragma once
// Changes the password of a running PostgreSQL, whose image reads it only when it creates the
// database.

#include "cli/context.h"

#include <string>

namespace nl::cli {

/// Gives the superuser of the job's `task` that password, or with an empty one the task's
/// POSTGRES_PASSWORD. It waits up to five minutes for the database to start.
Result<void> set_postgres_password(
    const Context& context,
    Api& api,
    const std::string& job,
    const std::string& task,
    const std::string& password
);

}  // namespace nl::cli
