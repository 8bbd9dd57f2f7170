#pragma once
// The arguments of `scontrol update`.

#include "slurm/values.h"

#include <span>
#include <string>
#include <vector>

namespace nl::slurm {

/// It names either jobs or nodes.
struct Update {
    std::vector<JobReference> jobs{};
    /// In seconds. With a sign of 0, it is the new limit, or 0 for none. With 1 or -1, it is added
    /// to the limit or subtracted from it.
    std::int64_t time{};
    int sign{};
    std::vector<std::string> nodes{};
    /// If false, the nodes resume.
    bool drains{};
    std::string reason{};
};

/// Reads words such as JobId=12 TimeLimit=+30. Any other setting is an error that names it.
Result<Update> parse_update(std::span<const std::string> words);

}  // namespace nl::slurm
