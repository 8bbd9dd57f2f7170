#pragma once
// Records which work the current thread is doing, so that a crash can be attributed to it
// (io/crash_record.h).

#include "base/uuid.h"

#include <cstdint>
#include <set>

namespace nl {

enum class WorkKind : unsigned char { LogEntry, Evaluation, Allocation, Status, Leader };

/// Returns the evaluations, allocations or job statuses that crashed earlier runs repeatedly, and
/// must not be attempted again. io::record_crashes fills the sets before any other thread starts.
std::set<Uuid>& ids_that_keep_crashing(WorkKind work);

/// Marks the current thread for its lifetime. Markers nest, and the innermost one counts. A marker
/// costs a few stores, so it can wrap every entry that is applied.
class InProgress {
public:
    /// Marks the log entry with this index.
    explicit InProgress(std::uint64_t log_index);
    explicit InProgress(WorkKind work, const Uuid& id = {});
    ~InProgress();
    InProgress(const InProgress&) = delete;
    InProgress& operator=(const InProgress&) = delete;

    /// Returns the innermost marker of this thread, or null. Safe in a signal handler.
    static const InProgress* current();

    WorkKind work() const { return work_; }
    std::uint64_t log_index() const { return log_index_; }
    const Uuid& id() const { return id_; }

private:
    WorkKind work_;
    std::uint64_t log_index_{0};
    Uuid id_;
    const InProgress* outer_;
};

}  // namespace nl
