#pragma once
// The volumes that `deploy` has added for an image's data, which a revert must not take away.

#include "model/job/job.h"

namespace nl::release {

/// Gives `earlier`, which is about to replace `current`, each such volume that it lacks. The user
/// has not asked for the volume, and the earlier version would otherwise start without its files.
void keep_added_volumes(model::Job& earlier, const model::Job& current);

}  // namespace nl::release
