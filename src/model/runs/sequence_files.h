#pragma once
// The files through which the launcher of a sequence (item_sequence.h) and its node communicate.
// All are in the allocation's `alloc` directory.

namespace nl::model {

/// Once it exists, no further item starts.
inline constexpr const char* kSequenceEndFile = ".end-sequence";
/// Has a line for each of these, in this order. Times are in microseconds.
///     began UNIX_TIME
///     passed START TOOK CPU_TIME PEAK_KB STDOUT_BYTES      (repeated)
///     last START EARLIER_CPU_TIME PEAK_KB                  (once the sequence has closed)
inline constexpr const char* kSequenceResultsFile = ".sequence-results";
/// The type of the task's log that has the output of the passed items. Each stream of each item is
/// a line "POSITION INDEX DESCRIPTOR UNIX_TIME SIZE", followed by that many bytes.
inline constexpr const char* kPassedLogType = "items";
/// A sequence closes after this time, or when its items have written this much.
inline constexpr int kSequenceMilliseconds = 1000;
inline constexpr unsigned kSequenceOutputBytesMax = 1U << 20;

}  // namespace nl::model
