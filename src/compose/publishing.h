#pragma once
// The parts that `nomad-lite deploy` adds to every generated job file.

#include "compose/hcl_text.h"

#include <string>
#include <string_view>
#include <vector>

namespace nl::compose {

/// Returns the job file's header comment and the declarations of the image variables that `deploy`
/// sets.
std::string image_variables_text(const std::vector<std::string>& variables);

/// Adds a service on the group's `port` with an HTTP check of the path `health`, or with a TCP
/// check if that is empty. The service is published under `hosts`.
void add_web_service(
    HclBody& group,
    const std::string& name,
    const std::string& port,
    const std::vector<std::string>& hosts,
    const std::string& health
);

/// Fills an update block. `overlaps`: two versions may run side by side.
void set_replacement(HclBody& update, bool overlaps, std::string_view min_healthy_time = "1s");
/// Adds a disconnect block to a group whose versions overlap.
void add_spare_instances(HclBody& group);

}  // namespace nl::compose
