#pragma once
// The words of compose files: those that are carried over elsewhere, those that have no counterpart
// here, and typing mistakes.

#include "compose/draft.h"
#include "compose/services/order.h"

#include <vector>

namespace nl::compose {

/// Notes what the job lacks of what the file says: of its services that run, and of its top.
void note_left_out(Draft& draft, const std::vector<Step>& steps);

}  // namespace nl::compose
