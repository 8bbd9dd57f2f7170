#pragma once
// Server-to-node calls for files, logs, statistics, exec and volumes, multiplexed over the node's
// session (node_session.h). The server sends Call, and the node responds with any number of
// CallData frames and one CallEnd. Credit frames provide flow control.

#include "base/codec.h"
#include "base/fields.h"
#include "base/strong.h"
#include "base/time.h"
#include "base/uuid.h"

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace nl::protocol {

/// The number of CallData bytes that a node may send before it receives any Credit.
inline constexpr std::uint64_t kInitialCallCredit = 256U << 10;
/// Maximum number of open calls per session. Further calls fail with ResourceExhausted.
inline constexpr std::size_t kMaxOpenCalls = 256;
/// Maximum buffered input per call.
inline constexpr std::size_t kMaxCallInputBytes = 4U << 20;

/// The methods that a server can call on a node. The comments give each method's response type.
/// Every response item is one CallData.
enum class CallMethod : unsigned char {
    FsList = 0,      // Lists a directory; returns one model::AllocFileInfo per entry.
    FsStat = 1,      // Returns a file's metadata as a model::AllocFileInfo.
    FsReadAt = 2,    // Reads a file at an offset; returns raw bytes.
    FsStream = 3,    // Streams a file as FileFrame items.
    Logs = 4,        // Streams a task's log as FileFrame items.
    AllocStats = 5,  // Returns an allocation's usage as a model::AllocResourceUsage.
    HostStats = 6,   // Returns the host's statistics as a model::HostStats.
    Restart = 7,     // Restarts tasks; returns nothing.
    Signal = 8,      // Sends a signal to tasks; returns nothing.
    /// Garbage-collects every terminal allocation, or the one named; returns nothing.
    Gc = 9,
    FsCat = 10,        // Reads an entire file; returns raw bytes.
    Exec = 30,         // Runs a command in a task; takes ExecInput and returns ExecOutput.
    Checks = 31,       // Returns one model::CheckQueryResult per health check.
    Metadata = 32,     // Returns the node's metadata as a model::NodeMetaResponse.
    SetMetadata = 33,  // Updates the node's metadata; returns a model::NodeMetaResponse.
    AgentLog = 34,     // Streams the agent's log lines as raw bytes.
    AgentHost = 35,    // Returns information about the agent's host as JSON text.
    Profile = 36,      // Returns a profile of the agent as raw bytes.
    Pause = 37,        // Sets a task's pause state; returns nothing.
    // Calls that manage a dynamic host volume. `path` is an encoded model::HostVolume. The response
    // is a VolumeAnswer.
    VolumeCreate = 40,
    VolumeRegister = 41,
    VolumeDelete = 42,
    // Returns a model::AllocUsage with the ID and the last `limit` samples of each running
    // allocation listed in `command`, or of all if it is empty.
    UsageHistory = 43,
    // Returns a KeptLogs for each removed allocation whose logs the node retains. Filters by the ID
    // prefix in `path`, or by the keys namespace and job in `set`.
    KeptLogs = 44,
};

/// The parameters of all methods. Each method uses a subset.
struct CallRequest {
    CallMethod method{};
    Uuid alloc_id;
    std::string path;
    std::int64_t offset{};
    /// A byte limit, or 0 for none. For AgentLog, the number of earlier lines to include.
    std::int64_t limit{};
    /// The position that `offset` is relative to: "start" or "end" ("" means start).
    std::string origin;
    bool follow{};
    std::string task;
    /// The log stream to read: "stdout" or "stderr".
    std::string log_type;
    std::string signal;
    bool all_tasks{};
    /// Exec: the program and its arguments, and whether it gets a terminal.
    std::vector<std::string> command;
    bool tty{};
    /// SetMetadata: keys to set, and keys to remove.
    StringMap set;
    std::vector<std::string> unset;
    /// AgentLog: the minimum level, and whether lines are JSON.
    std::string log_level;
    bool log_json{};
    /// The state that a Pause call sets: "pause", "run" or "scheduled".
    std::string schedule_state;
    /// Logs: skip output written before this time, start this many lines before the end, and set
    /// FileFrame::time.
    WallTime since{};
    std::optional<std::int64_t> tail_lines{};
    bool timestamps{};
    /// Restart: do not wait for the tasks' shutdown delays.
    bool no_shutdown_delay{};
    NL_FIELDS(
        CallRequest,
        (1, method),
        (2, alloc_id),
        (3, path),
        (4, offset),
        (5, limit),
        (6, origin),
        (7, follow),
        (8, task),
        (9, log_type),
        (10, signal),
        (11, all_tasks),
        (30, command),
        (31, tty),
        (32, set),
        (33, unset),
        (34, log_level),
        (35, log_json),
        (36, schedule_state),
        (37, since),
        (38, tail_lines),
        (39, timestamps),
        (40, no_shutdown_delay)
    )
};

/// A chunk of a file or log. `offset` is the position after the chunk. An empty frame is a
/// heartbeat.
struct FileFrame {
    Bytes data;
    std::string file;
    std::int64_t offset{};
    std::string file_event;
    /// When the task wrote `data`, if that was requested and is known.
    WallTime time{};
    NL_FIELDS(FileFrame, (1, data), (2, file), (3, offset), (4, file_event), (5, time))
};

/// Output of an Exec call. Each item has either stdout data, stderr data or the exit status.
struct ExecOutput {
    Bytes stdout_data;
    Bytes stderr_data;
    bool exited{};
    std::int64_t exit_code{};
    NL_FIELDS(ExecOutput, (1, stdout_data), (2, stderr_data), (3, exited), (4, exit_code))
};
/// Input to an Exec call.
struct ExecInput {
    Bytes stdin_data;
    bool close_stdin{};
    /// The terminal size, or 0 if unchanged.
    std::int64_t rows{};
    std::int64_t columns{};
    NL_FIELDS(ExecInput, (1, stdin_data), (2, close_stdin), (3, rows), (4, columns))
};

/// Grants additional bytes of CallInput to an Exec call. Sent as a separate item on the output
/// stream, when the program starts and then as it reads. Older versions decode it as an empty
/// ExecOutput.
struct ExecRoom {
    std::int64_t input_room{};
    NL_FIELDS(ExecRoom, (9, input_room))
};

/// The initial input window of an Exec call, in bytes.
inline constexpr std::int64_t kExecInputWindow = 1 << 20;

/// The location and size of a dynamic host volume.
struct VolumeAnswer {
    std::string host_path;
    std::int64_t capacity_bytes{};
    NL_FIELDS(VolumeAnswer, (1, host_path), (2, capacity_bytes))
};

/// The attribute of nodes that support CallMethod::KeptLogs.
inline constexpr std::string_view kKeepsLogs = "unique.logs.kept";

/// Describes the logs that a node retains for a removed allocation.
struct KeptLogs {
    Uuid alloc_id;
    std::string namespace_;
    std::string job_id;
    /// The periodic or parameterized parent job, if any.
    std::string parent_id;
    std::string task_group;
    /// The allocation's name.
    std::string name;
    std::vector<std::string> tasks;
    WallTime ended;
    std::int64_t bytes{};
    /// The job's retention settings. If unset, the node's defaults apply.
    std::optional<Duration> keep_for;
    std::optional<std::int64_t> keep_runs;
    /// The job's log forwarding destination; nullopt if the job does not set one.
    std::optional<std::string> forward;
    /// The size at which log files rotate, by task.
    Map<std::int64_t> file_bytes;
    /// The job's create index, which distinguishes it from a later job with the same ID.
    Index job_created;
    NL_FIELDS(
        KeptLogs,
        (1, alloc_id),
        (2, namespace_),
        (3, job_id),
        (4, parent_id),
        (5, task_group),
        (6, name),
        (7, tasks),
        (8, ended),
        (9, bytes),
        (10, keep_for),
        (11, keep_runs),
        (12, forward),
        (13, file_bytes),
        (14, job_created)
    )
};

struct Call {
    /// The call's ID, which is unique within the session.
    std::uint64_t call{};
    CallRequest request;
    NL_FIELDS(Call, (1, call), (2, request))
};

struct Credit {
    std::uint64_t call{};
    /// The number of bytes that the receiver has consumed, which the node may now send in addition.
    std::uint64_t bytes{};
    NL_FIELDS(Credit, (1, call), (2, bytes))
};

/// Input for an open call (ExecInput for Exec). The sender must limit it: a node fails the call if
/// more than kMaxCallInputBytes are buffered.
struct CallInput {
    std::uint64_t call{};
    Bytes data;
    NL_FIELDS(CallInput, (1, call), (2, data))
};

struct CallCancel {
    std::uint64_t call{};
    NL_FIELDS(CallCancel, (1, call))
};

struct CallData {
    std::uint64_t call{};
    /// One response item, encoded or raw, as listed in CallMethod.
    Bytes data;
    NL_FIELDS(CallData, (1, call), (2, data))
};

struct CallEnd {
    std::uint64_t call{};
    /// The call's result code: ErrorCode + 1, or 0 for success.
    std::uint64_t error{};
    std::string message;
    /// The name of the error's reason, if it has one.
    std::string reason;
    NL_FIELDS(CallEnd, (1, call), (2, error), (3, message), (4, reason))
};

}  // namespace nl::protocol
