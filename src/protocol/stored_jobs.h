#pragma once
// How the servers find and delete the outputs of whole jobs in the shared store, with two calls of
// output_calls.h.
//
// - kOutputRead without a run returns one StoredJob for each job under the grant's prefix, which is
//   "NAMESPACE/".
// - kOutputRemove without `here` deletes the runs under the grant's prefix, which is
//   "NAMESPACE/JOB/", up to the query's `run`.

#include "base/fields.h"

#include <cstdint>
#include <string>

namespace nl::protocol {

struct StoredJob {
    std::string id{};
    std::int64_t files{};
    std::int64_t bytes{};
    /// The name of its newest run, and when it last stored something, in nanoseconds.
    std::string last_run{};
    std::int64_t last_time{};
    NL_FIELDS(StoredJob, (1, id), (2, files), (3, bytes), (4, last_run), (5, last_time))
};

}  // namespace nl::protocol
