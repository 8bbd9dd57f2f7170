#pragma once
// What an allocation keeps on its disk, as a tar written piece by piece: the shared data and each
// task's local directory, under the names they have below the allocation's directory.

#include "base/bytes.h"
#include "base/error.h"

#include <functional>
#include <string>

namespace nl::drivers {

/// `give` takes the next bytes and says whether more are wanted. Links are stored, never followed;
/// sockets, pipes and devices are left out. Blocks. Errors: NotFound (no such directory), Cancelled
/// (the receiver left), Unavailable.
Result<void> write_disk_tar(const std::string& alloc_dir, const std::function<bool(Bytes)>& give);

}  // namespace nl::drivers
