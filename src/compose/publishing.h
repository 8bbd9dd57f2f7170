#pragma once
// The parts of a job file that `nomad-lite deploy` adds to whatever it runs.

#include "compose/hcl_text.h"

#include <string>
#include <vector>

namespace nl::compose {

/// The file's first lines: what `deploy` does with it, and the variables that it fills in.
std::string image_variables_text(const std::vector<std::string>& variables);

/// A service at that port of the group, checked by a request for `health`, and published as `host`
/// unless that is "".
void add_web_service(
    HclBody& group,
    const std::string& name,
    const std::string& port,
    const std::string& host,
    const std::string& health
);

/// Fills an update block. `overlaps`: two versions may run side by side.
void set_replacement(HclBody& update, bool overlaps);

}  // namespace nl::compose
