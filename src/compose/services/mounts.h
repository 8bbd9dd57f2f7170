#pragma once
// What a container sees of the node and of files: volumes, configs, secrets, tmpfs. Small text
// files travel with the job, as templates that are filled in when it is submitted; what is written
// to lies in volumes or folders of the node.

#include "compose/draft.h"
#include "compose/hcl_text.h"

namespace nl::compose {

/// `task` takes the templates, `config` the mounts.
void add_mounts(Draft& draft, const Node& service, HclBody& task, HclBody& config);

}  // namespace nl::compose
