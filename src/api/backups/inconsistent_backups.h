#pragma once

#include "api/backups/backup_records.h"
#include "api/context.h"
#include "base/value.h"

namespace nl::api {

/// Returns true if the volume's newest backup is inconsistent, and has neither a current dump nor a
/// `before` command.
bool lacks_consistency_and_dump(
    const server::BackupVolume& volume, const BackupSeries& series, const Context& context
);

/// Returns the volumes whose newest backup is inconsistent and has no dump, in the namespaces whose
/// volumes the caller may read. Each is an object with Namespace, Name, Reason, FileByFile and
/// LastConsistentTime, which is 0 if no backup is consistent.
Value::List inconsistent_backups(const Context& context);

}  // namespace nl::api
