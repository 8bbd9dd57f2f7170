#pragma once
// Calls on a node: files, logs, statistics, programs beside a task, volumes. They run over the
// node's session (node_session.h): the server opens one with Call, the node answers with any number
// of CallData and one CallEnd, never more bytes than the server granted by Credit. Plain values, no
// behaviour.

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

/// Bytes of CallData the node may have sent beyond what was granted: the credit a call begins with.
inline constexpr std::uint64_t kInitialCallCredit = 256U << 10;
/// Calls open on one session at once; more are refused with ResourceExhausted.
inline constexpr std::size_t kMaxOpenCalls = 256;
/// Input of one call that waits for its program.
inline constexpr std::size_t kMaxCallInputBytes = 4U << 20;

/// The work of a call. Its answer is written beside each; every answer item is one CallData.
enum class CallMethod : unsigned char {
    FsList = 0,        // model::AllocFileInfo, one item each
    FsStat = 1,        // model::AllocFileInfo
    FsReadAt = 2,      // raw bytes
    FsStream = 3,      // FileFrame
    Logs = 4,          // FileFrame
    AllocStats = 5,    // model::AllocResourceUsage
    HostStats = 6,     // model::HostStats
    Restart = 7,       // nothing
    Signal = 8,        // nothing
    Gc = 9,            // nothing: every terminal allocation, or the one named
    FsCat = 10,        // raw bytes
    Exec = 30,         // ExecOutput; takes ExecInput
    Checks = 31,       // model::CheckQueryResult, one item each
    Metadata = 32,     // model::NodeMetaResponse
    SetMetadata = 33,  // model::NodeMetaResponse
    AgentLog = 34,     // raw bytes: lines
    AgentHost = 35,    // JSON text
    Profile = 36,      // raw bytes
    Pause = 37,        // nothing
    // `path` is the binary form of a model::HostVolume; each answers a VolumeAnswer.
    VolumeCreate = 40,
    VolumeRegister = 41,
    VolumeDelete = 42,
    // What the allocations have used whose ids `command` lists, or all: a model::AllocUsage for
    // each that runs, of which the node fills in its id and the measurements, the last `limit`.
    UsageHistory = 43,
    // Logs that the node keeps of allocations that are gone: a KeptLogs for each. `path` begins
    // their ids; or `set` has the keys namespace and job.
    KeptLogs = 44,
};

/// Parameters of every method; each reads the few it needs.
struct CallRequest {
    CallMethod method{};
    Uuid alloc_id;
    std::string path;
    std::int64_t offset{};
    /// Bytes; 0 is no limit. AgentLog: lines before the first new one.
    std::int64_t limit{};
    /// "start" or "end" ("" is start).
    std::string origin;
    bool follow{};
    std::string task;
    /// "stdout" or "stderr".
    std::string log_type;
    std::string signal;
    bool all_tasks{};
    /// Exec: the program and its arguments, and whether it gets a terminal.
    std::vector<std::string> command;
    bool tty{};
    /// SetMetadata: keys to set, and keys to remove.
    StringMap set;
    std::vector<std::string> unset;
    /// AgentLog: the least level, and whether lines are JSON.
    std::string log_level;
    bool log_json{};
    /// Pause: "pause", "run" or "scheduled".
    std::string schedule_state;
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
        (36, schedule_state)
    )
};

/// A piece of a file or log. Offset is the one after the piece. All empty: still alive.
struct FileFrame {
    Bytes data;
    std::string file;
    std::int64_t offset{};
    std::string file_event;
    NL_FIELDS(FileFrame, (1, data), (2, file), (3, offset), (4, file_event))
};

/// What a program run by Exec says. Exactly one member says something.
struct ExecOutput {
    Bytes stdout_data;
    Bytes stderr_data;
    bool exited{};
    std::int64_t exit_code{};
    NL_FIELDS(ExecOutput, (1, stdout_data), (2, stderr_data), (3, exited), (4, exit_code))
};
/// What it is told.
struct ExecInput {
    Bytes stdin_data;
    bool close_stdin{};
    /// Of the terminal; 0: unchanged.
    std::int64_t rows{};
    std::int64_t columns{};
    NL_FIELDS(ExecInput, (1, stdin_data), (2, close_stdin), (3, rows), (4, columns))
};

/// How much input a program beside a task takes, told on the stream of its output: an item of its
/// own, which reads as an empty ExecOutput where nobody knows of it. Bytes of CallInput, besides
/// what was told of before: once when the program runs, then as it reads.
struct ExecRoom {
    std::int64_t input_room{};
    NL_FIELDS(ExecRoom, (9, input_room))
};

/// What a program may be sent before it has read any of it.
inline constexpr std::int64_t kExecInputWindow = 1 << 20;

/// Where a dynamic host volume lies and how large it is.
struct VolumeAnswer {
    std::string host_path;
    std::int64_t capacity_bytes{};
    NL_FIELDS(VolumeAnswer, (1, host_path), (2, capacity_bytes))
};

/// The attribute of nodes that answer CallMethod::KeptLogs.
inline constexpr std::string_view kKeepsLogs = "unique.logs.kept";

/// Whose logs a node keeps after the allocation is gone.
struct KeptLogs {
    Uuid alloc_id;
    std::string namespace_;
    std::string job_id;
    /// The periodic or parameterized job that it was a run of; "" for none.
    std::string parent_id;
    std::string task_group;
    /// The allocation's.
    std::string name;
    std::vector<std::string> tasks;
    WallTime ended;
    std::int64_t bytes{};
    /// What its job says of how long they are kept; nothing: as the node does it.
    std::optional<Duration> keep_for;
    std::optional<std::int64_t> keep_runs;
    /// Where they are forwarded to, if its job says so.
    std::optional<std::string> forward;
    /// Of a log file before the next one begins, by task.
    Map<std::int64_t> file_bytes;
    /// When the job of that name was made: another one may have its name by now.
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
    /// Unique within the session.
    std::uint64_t call{};
    CallRequest request;
    NL_FIELDS(Call, (1, call), (2, request))
};

struct Credit {
    std::uint64_t call{};
    /// Bytes the receiver took and the node may send again.
    std::uint64_t bytes{};
    NL_FIELDS(Credit, (1, call), (2, bytes))
};

/// Something for a call under way (Exec: ExecInput). Bounded by whoever sends it: a node that has
/// more than kMaxCallInputBytes of it waiting ends the call.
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
    /// One item: the binary form of what the method answers (see the methods below), or raw bytes.
    Bytes data;
    NL_FIELDS(CallData, (1, call), (2, data))
};

struct CallEnd {
    std::uint64_t call{};
    /// ErrorCode + 1, or 0 for success.
    std::uint64_t error{};
    std::string message;
    NL_FIELDS(CallEnd, (1, call), (2, error), (3, message))
};

}  // namespace nl::protocol
