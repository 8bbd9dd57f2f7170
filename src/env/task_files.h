#pragma once
// The files of allocations, as the node's core asks for them: directories made, small files
// written, all removed. Implemented by drivers/task_files on a real disk and by tests in memory.
// Calls return at once; each ends as a FileDone in the owner's loop. Layout (Nomad's):
// <root>/<alloc id>/alloc/{data,logs,tmp} and <root>/<alloc id>/<task>/{local,secrets,tmp}.

#include "base/bytes.h"
#include "base/error.h"
#include "base/fields.h"
#include "base/strong.h"
#include "base/uuid.h"
#include "base/value.h"

#include <cstdint>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

namespace nl::env {

/// alloc/, alloc/data, alloc/logs, alloc/tmp. Existing ones are kept.
struct MakeAllocDir {
    Uuid alloc;
    /// Only the agent's user can enter it, and it has nothing but logs.
    bool is_private{};
    /// The users of tasks that open the directory by its path on the node. No other account can
    /// enter it.
    std::vector<std::string> users{};
    /// Those of raw_exec tasks.
    std::vector<std::string> raw_exec_users{};
    /// The tasks with a user that need a mount as secrets/. It is a link if 0.7.0 has started them.
    std::vector<std::string> tasks_with_user{};
};
/// What MakeAllocDir answers if alloc/data did not exist. Otherwise its answer is empty.
inline constexpr std::string_view kMadeAllocData = "data";

/// The task's directory with local/, secrets/ (in memory where the system lets us, mode 0700) and
/// tmp/, owned by `user` ("" is the agent's user).
struct MakeTaskDir {
    Uuid alloc;
    std::string task;
    std::string user;
    /// Size of the memory that secrets/ may take, in MB; 0 shares the node's.
    std::int64_t secrets_mb{};
    /// The task sees the node's file system: secrets/ may be a link into the memory.
    bool link_secrets{};
    /// The task may run: what is there stays as it is.
    bool only_missing{};
    /// The task opens its files by their paths on the node. Its user may be newer than the
    /// allocation's directory, because a prestart task can create it.
    bool admits_user{};
};
/// What MakeTaskDir answers if it was not there: the whole directory, or secrets/ alone. Otherwise
/// its answer is empty.
inline constexpr std::string_view kMadeTaskDir = "task";
inline constexpr std::string_view kMadeSecrets = "secrets";

/// Writes a file below the task's directory; `path` is relative, and one that leads outside is
/// refused with InvalidArgument.
struct WriteTaskFile {
    Uuid alloc;
    std::string task;
    std::string path;
    Bytes content;
    std::uint32_t mode{0644};
    /// Owner by number; -1 leaves what the directory's maker is.
    std::int64_t uid{-1};
    std::int64_t gid{-1};
    /// Owner by name, "" for none; uid and gid go before it.
    std::string user;
    /// Written beside and moved over the old one, so that a reader never sees half of it.
    bool replace{};
};

/// Whether a path can only be the task's: a relative one, one below the allocations' root, or one
/// as tasks with a root of their own see it.
inline bool is_task_path(std::string_view alloc_root, std::string_view path) {
    const auto below = [path](std::string_view folder) {
        return path.starts_with(folder) &&
               (path.size() == folder.size() || path[folder.size()] == '/');
    };
    return !path.starts_with('/') || below(alloc_root) || below("/alloc") || below("/local") ||
           below("/secrets");
}

/// The content of a file below the task's directory, up to a limit; a link that leads outside is
/// refused.
struct ReadTaskFile {
    Uuid alloc;
    std::string task;
    std::string path;
    std::uint64_t max_bytes{8U << 20};
    /// An absolute path that is not the task's names a file of the machine.
    bool anywhere{};
};

/// What a provider of the node's owner knows under a path (`secret` of the job specification). Ends
/// with SecretItems, encoded; never kept.
struct FetchSecret {
    Uuid alloc;
    std::string task;
    std::string provider;
    std::string path;
    StringMap env;
};
struct SecretItems {
    StringMap items;
    NL_FIELDS(SecretItems, (1, items))
};

/// Downloads something into the task's directory (an `artifact` block).
/// All of it is interpolated.
struct FetchArtifact {
    Uuid alloc;
    std::string task;
    std::string source;
    std::string destination;
    /// "any", "file" or "dir".
    std::string mode;
    StringMap options;
    StringMap headers;
    bool insecure{};
    bool chown{};
    std::string user;
};

/// Makes a directory or file of the node visible below the task's directory.
struct MountVolume {
    Uuid alloc;
    std::string task;
    std::string host_path;
    std::string path;
    bool read_only{};
    std::string propagation;
};

/// The directory of an allocation that keeps <task>/local of tasks that its group no longer has.
inline constexpr std::string_view kFormerTasksDir = ".former-tasks";

/// Takes alloc/data and every task's local/ from an allocation that ended on this node. If it sets
/// files aside in kFormerTasksDir, the answer names the `tasks` that get no directory, in quotes.
struct MoveAllocData {
    Uuid from;
    Uuid to;
    std::vector<std::string> tasks;
};

/// The same from an allocation that ended on another node: fetched over the servers and unpacked.
struct FetchAllocData {
    Uuid from;
    Uuid to;
    std::vector<std::string> tasks;
    /// 0: without limit.
    std::uint64_t max_bytes{};
};

/// Mounts of an allocation that has ended go; its files stay.
struct ReleaseAllocDir {
    Uuid alloc;
    /// The task of a successful submission, whose temporary files are deleted, or "".
    std::string succeeded_task{};
};

/// Bytes that the allocation takes on the disk without its logs, as decimal text.
struct MeasureAlloc {
    Uuid alloc;
};

/// Takes what a step has written to the cluster's store (`order` is a model::OutputOrder, encoded).
/// What was taken already is not taken again, also after a restart of the agent. Errors:
/// InvalidArgument and NotFound are the job's own, any other may pass.
struct KeepOutputs {
    Uuid alloc;
    Bytes order;
};

/// Everything of the allocation, mounts first. Succeeds if nothing is there.
struct RemoveAllocDir {
    Uuid alloc;
};

struct FileCall {
    Ticket ticket;
    std::variant<
        MakeAllocDir,
        MakeTaskDir,
        WriteTaskFile,
        RemoveAllocDir,
        ReadTaskFile,
        FetchArtifact,
        FetchSecret,
        MountVolume,
        MoveAllocData,
        FetchAllocData,
        ReleaseAllocDir,
        MeasureAlloc,
        KeepOutputs>
        work;
};

/// How a FileCall ended; `data` is what ReadTaskFile, MakeTaskDir and MeasureAlloc answer, and in
/// words what KeepOutputs has kept.
struct FileDone {
    Ticket ticket;
    Result<void> result;
    Bytes data;
};

class TaskFiles {
public:
    TaskFiles() = default;
    TaskFiles(const TaskFiles&) = delete;
    TaskFiles& operator=(const TaskFiles&) = delete;
    virtual ~TaskFiles() = default;

    /// Ends as FileDone with the call's ticket. Directories are made and files written in the order
    /// of the calls.
    virtual void perform(FileCall call) = 0;
};

}  // namespace nl::env
