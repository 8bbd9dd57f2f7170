#pragma once
// What a container may take: memory, CPU, graphics cards, limits of its processes, room for its
// log.

#include "compose/draft.h"
#include "compose/hcl_text.h"
#include "compose/services/order.h"

namespace nl::compose {

void add_resources(Draft& draft, const Step& step, HclBody& task, HclBody& config);

}  // namespace nl::compose
