#pragma once
// What would help, by what went wrong: known causes are recognised by the words of nodes, of the
// scheduler and of the tasks themselves. Internal to server/verdicts.

#include "server/verdicts/evidence.h"

namespace nl::server::verdicts {

/// Each has an answer for what it does not recognise, too.
Cure cure_of_failure(const Evidence& failure);
Cure cure_of_check(const Evidence& check);
Cure cure_of_no_room(const Evidence& no_room);

}  // namespace nl::server::verdicts
