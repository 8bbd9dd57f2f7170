#pragma once
// `nomad-lite-shim stops SIGNAL PID`, which drivers/engine/stop_record.h starts.

/// The byte that records one delivery of the signal.
inline constexpr char kStopSignalDelivered = 'd';

/// Reads a container's Docker events from standard input, in the background, and records each
/// delivery of the signal with this number on standard output. It ends with the container, the
/// engine or the output file. `pid` is its first process, or 0. Returns the exit code.
int record_stop_signals(const char* signal, const char* pid);
