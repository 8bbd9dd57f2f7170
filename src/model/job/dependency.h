#pragma once
// What a job, a group or a task waits for (the job file's `after`).

#include "base/codec.h"

#include <string>

namespace nl::model {

struct Dependency {
    /// A part beside this one; "*", all of the run that does not itself wait for "*"; or another
    /// job or service: "job.NAME", "job.NAME@NAMESPACE", "service.NAME".
    std::string name{};
    /// passed, succeeded, failed, completed, started or healthy; "": healthy for what serves, else
    /// passed.
    std::string until{};

    NL_FIELDS(Dependency, (1, name), (2, until))
};

}  // namespace nl::model
