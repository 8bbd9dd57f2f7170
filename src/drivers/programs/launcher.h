#pragma once
// `nomad-lite-shim launch COMMAND...` sets a task's limits, runs the command as its submitter, and
// ends with it. `nomad-lite-shim enter COMMAND...` only runs the command, for `alloc exec`.
// `nomad-lite-shim attach` lends its standard streams to a launcher that waits for a session.
// `nomad-lite-shim renew` keeps a command running whose session has broken.
//
// Their settings are variables, because any user can read a process's arguments.

#include <string_view>

namespace nl::launcher {

/// The exit code of `env` if it could not run its command.
inline constexpr int kExitNotStarted = 125;

/// Precedes each of the submitter's variables, so that none has an effect on the launcher.
inline constexpr std::string_view kUserVariable = "+";

inline constexpr const char* kNodeName = "NL_NODE";
inline constexpr const char* kUid = "NL_UID";
/// Set only for a team's member. The groups are separated by spaces, with the primary one first.
inline constexpr const char* kMemberName = "NL_MEMBER";
inline constexpr const char* kGroups = "NL_GROUPS";
/// The group that the submitter has switched to. It becomes the primary one if it is in kGroups.
inline constexpr const char* kCurrentGroup = "NL_CURRENT_GROUP";
inline constexpr const char* kDirectory = "NL_DIRECTORY";
/// The directory's io::DirectoryIdentity on the submitter's node, as two numbers. " on " and its
/// io::FileSystemIdentity may follow.
inline constexpr const char* kDirectoryIdentity = "NL_DIRECTORY_IDENTITY";
/// A file whose presence proves that this node shares the directory's file system, or "".
inline constexpr const char* kProof = "NL_PROOF";
/// Empty on other nodes than the submitter's.
inline constexpr const char* kIsOrigin = "NL_IS_ORIGIN";
/// The file that gets the reason if the node lacks the directory's file system.
inline constexpr const char* kFaultMark = "NL_FAULT_MARK";
inline constexpr const char* kUmask = "NL_UMASK";
/// The soft and the hard limit of each resource in turn, separated by spaces.
inline constexpr const char* kRlimits = "NL_RLIMITS";
/// How long all processes get to end after a stop signal, in milliseconds.
inline constexpr const char* kGracePeriod = "NL_GRACE_PERIOD";
/// The file to create, with their names, if processes that outlived a successful command are
/// killed.
inline constexpr const char* kKilledMark = "NL_KILLED_MARK";
/// Not empty if the command has then failed, unless those processes had detached themselves.
inline constexpr const char* kFailsOnBackground = "NL_FAILS_ON_BACKGROUND";
inline constexpr const char* kCores = "NL_CORES";
/// The time limit in milliseconds, or 0. The agent enforces it, and the launcher only names it.
inline constexpr const char* kTimeLimit = "NL_TIME_LIMIT";
/// The path of model::kTimeLimitFile, which overrides that limit once it exists.
inline constexpr const char* kTimeLimitPath = "NL_TIME_LIMIT_PATH";
/// A model::targeted_signal(), and after how many milliseconds to send it.
inline constexpr const char* kWarning = "NL_WARNING";

/// The files of the command's standard streams, relative to its directory, or "".
inline constexpr const char* kStdin = "NL_STDIN";
inline constexpr const char* kStdout = "NL_STDOUT";
inline constexpr const char* kStderr = "NL_STDERR";
/// Not empty if that file is not truncated.
inline constexpr const char* kKeepsStdout = "NL_KEEPS_STDOUT";
inline constexpr const char* kKeepsStderr = "NL_KEEPS_STDERR";
/// Not empty if other items may write to the output file too.
inline constexpr const char* kSharesStdout = "NL_SHARES_STDOUT";
/// The path of the FIFO through which a session arrives, if the command waits for one.
inline constexpr const char* kSession = "NL_SESSION";
/// Not empty if the command's output also goes to the logs, so that it can outlast its session.
inline constexpr const char* kOutlastsSession = "NL_OUTLASTS_SESSION";
/// A stream that reaches this size while its client is connected is not copied to the log any
/// further, because piped data would fill the node's disk. It is below the size of a log file, so
/// that offsets stay valid.
inline constexpr unsigned kSessionCopyBytesMax = 1U << 20;
/// Repeated, with the parts of a script that takes the place of the command's first word.
inline constexpr const char* kScript = "NL_SCRIPT";

/// The file with the items that follow the first (model/runs/item_sequence.h). Each is a list of
/// strings that end with a zero byte, and an empty one ends it. A string is an argument, after
/// kArgumentMark, or else replaces a setting or a variable.
inline constexpr const char* kSequence = "NL_SEQUENCE";
inline constexpr char kArgumentMark = ' ';
/// The directory of model/runs/sequence_files.h, with a slash at its end.
inline constexpr const char* kSequenceDirectory = "NL_SEQUENCE_DIRECTORY";
/// The path of the log of passed items, or "" if an item with output must not pass.
inline constexpr const char* kPassedLog = "NL_PASSED_LOG";
/// In bytes.
inline constexpr const char* kMemoryLimit = "NL_MEMORY_LIMIT";

/// Repeated, as FILE=VALUE. The command does not run unless every write succeeds.
inline constexpr const char* kCgroupSetting = "NL_SET";
/// The major and minor numbers of character devices to deny in a cgroup v2.
inline constexpr const char* kDeniedDevices = "NL_DENIED_DEVICES";
inline constexpr const char* kCgroup = "NL_CGROUP";
/// The cgroup's file that counts memory kills, and the file to create after one.
inline constexpr const char* kOomEvents = "NL_OOM_EVENTS";
inline constexpr const char* kOomMark = "NL_OOM_MARK";

/// Returns the command's wait status, once all of its processes have ended or been killed.
/// `count_oom_kills` reads the file of kOomEvents.
int launch(char** command, long (*count_oom_kills)(const char* path));
[[noreturn]] void enter(char** command);

}  // namespace nl::launcher
