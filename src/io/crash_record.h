#pragma once
// The record of crashes: a fatal signal writes a backtrace, and what the thread was processing
// (base/in_progress.h), to stderr and to crashes.log in the data directory. The next start reads
// that file, so that it can avoid work that keeps crashing the agent.

#include "base/error.h"
#include "base/in_progress.h"
#include "base/time.h"

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

namespace nl::io {

/// After this many crashes during the same work, the agent no longer attempts it. One crash can be
/// a coincidence.
inline constexpr int kCrashesBeforeGivingUp = 2;
/// The leader's work cannot be given up for good, so crashes in it count only for this long.
inline constexpr Duration kLeaderCrashWindow = seconds(600);

/// Installs the handlers for fatal signals and loads the crashes of earlier runs. Only crashes of
/// the same `revision` count, because another build may have fixed their cause. With an empty
/// `data_dir`, crashes go to stderr only. Call this before the threads that do the work start.
Result<void> record_crashes(const std::string& data_dir, std::string_view revision);

/// Gives the calling thread a separate stack for signal handlers, without which a stack overflow
/// cannot be reported. Further calls on the same thread do nothing. Every EventLoop calls it.
void prepare_thread_for_crash();

/// Returns true if earlier runs crashed kCrashesBeforeGivingUp times while applying this entry.
bool log_entry_keeps_crashing(std::uint64_t index);

/// Returns the time until which this server must not do the leader's work, because that work has
/// just crashed it kCrashesBeforeGivingUp times. Usually the time is in the past.
WallTime leader_paused_until();

/// Returns the frames in the form of a crash report, separated by spaces.
std::string format_backtrace(std::span<const std::uintptr_t> frames);

}  // namespace nl::io
