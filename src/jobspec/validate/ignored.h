#pragma once
// What a job says in vain: settings that are read, as Nomad reads them, and then change nothing.
// Works on the job as written, since the stored form has no place for most of them. Pure.

#include "model/job/job.h"

#include <string>
#include <vector>

namespace nl::jobspec {

/// One sentence for each such setting, with what to write instead.
std::vector<std::string> ignored_settings(const model::JobSpec& job);

}  // namespace nl::jobspec
