#include "backup/consistent_copy.h"

#include "backup/writer_pause.h"
#include "io/clock.h"

#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>

namespace nl::backup {
namespace {

/// The second pass copies what changed during the first, or finds that nothing did.
constexpr int kUnpausedPasses = 2;
/// One pass copies and one verifies. The others allow for a health check that writes.
constexpr int kPausedPassesMax = 4;

void set_thread_priority(int nice, int io_level) {
    constexpr int kIoWhoProcess = 1;
    constexpr int kIoBestEffort = 2 << 13;
    ::setpriority(PRIO_PROCESS, 0, nice);
    ::syscall(SYS_ioprio_set, kIoWhoProcess, 0, kIoBestEffort | io_level);
}

/// Returns false if every pass found changes.
Result<bool> update_until_unchanged(
    VolumeCopy& copy, int passes, bool is_paused, const VolumeCopy::CheckCanContinue& check
) {
    for (int pass = 0; pass < passes; ++pass) {
        NL_TRY(const bool has_changes, copy.update(is_paused, check));
        if (!has_changes) {
            return true;
        }
    }
    return false;
}

Result<Duration> finish_in_pause(VolumeCopy& copy, const ConsistentCopyOptions& options) {
    const Instant start = io::now();
    const WriterPause pause(options.writers, options.max_pause);
    const auto check_time = [&]() -> Result<void> {
        if (io::now() - start < options.max_pause) {
            return {};
        }
        return fail(
            ErrorCode::Timeout,
            "the changes could not be copied in a pause of {}: raise max_pause",
            to_string(options.max_pause)
        );
    };
    const bool is_paused = pause.problem().empty();
    NL_TRY(
        const bool is_done, update_until_unchanged(copy, kPausedPassesMax, is_paused, check_time)
    );
    NL_TRY_VOID(check_time());
    if (is_done) {
        return io::now() - start;
    }
    return fail(
        ErrorCode::FailedPrecondition,
        "{}",
        is_paused ? "a program outside this node's allocations writes to it"
                  : "its writers could not be paused: " + pause.problem()
    );
}

}  // namespace

Result<ConsistentCopy> make_consistent_copy(const ConsistentCopyOptions& options) {
    if (::geteuid() != 0) {
        return fail(ErrorCode::PermissionDenied, "only an agent that runs as root pauses writers");
    }
    NL_TRY(auto copy, VolumeCopy::create(options.volume, options.parent, options.disk_bytes));
    NL_TRY(
        const bool is_idle,
        update_until_unchanged(*copy, kUnpausedPasses, false, options.check_can_continue)
    );
    if (is_idle) {
        return ConsistentCopy{std::move(copy), {}};
    }
    if (options.writers.empty()) {
        return fail(
            ErrorCode::FailedPrecondition, "a program outside this node's allocations writes to it"
        );
    }
    if (options.max_pause == Duration{}) {
        return fail(ErrorCode::FailedPrecondition, "max_pause is 0: raise it");
    }
    // The writers wait for this work, so it must not wait for other tasks.
    constexpr int kNormalIoLevel = 4;
    const int nice = ::getpriority(PRIO_PROCESS, 0);
    set_thread_priority(0, kNormalIoLevel);
    const Result<Duration> pause = finish_in_pause(*copy, options);
    if (nice > 0) {
        yield_to_other_tasks();
    }
    NL_TRY_VOID(pause);
    return ConsistentCopy{std::move(copy), *pause};
}

// This is the lowest best-effort I/O priority. In the idle class, a backup on a busy node would
// never finish, leaving a database frozen by its `before` command.
void yield_to_other_tasks() {
    constexpr int kLeastPriority = 19;
    constexpr int kLeastIoLevel = 7;
    set_thread_priority(kLeastPriority, kLeastIoLevel);
}

}  // namespace nl::backup
