#pragma once
// Where in a job file the configuration stands that a driver would refuse: servers name the task
// and the option, and know nothing of the file.

#include "cli/job/job_source.h"

#include <string>

namespace nl::cli {

/// `errors` as servers tell them, each of a task's configuration with its place behind it:
/// "(web.nomad.hcl:7,9-15)". `file` is the name under which the user knows the job; of one in JSON
/// nothing is added.
std::string with_places(const std::string& errors, const JobSource& job, const std::string& file);

}  // namespace nl::cli
