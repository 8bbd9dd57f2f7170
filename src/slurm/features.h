#pragma once
// The expression of --constraint, such as "a100|v100" or "nvlink&(a100|h100)".

#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace nl::slurm {

/// Returns the features that the expression names.
std::vector<std::string> features_in(std::string_view expression);

/// Evaluates it from left to right, as Slurm does, and leaves out the features that are not
/// `known`. Returns nothing if none remains.
std::optional<bool> satisfies_constraint(
    std::string_view expression,
    const std::vector<std::string>& features,
    const std::set<std::string>& known
);

}  // namespace nl::slurm
