#pragma once
// Asks the nodes' Docker engines about a job (protocol/engine_calls.h), and reads the parts of a
// job that such questions are about.

#include "cli/context.h"

#include <string>
#include <vector>

namespace nl::cli {

/// Returns the answers in `Nodes`, and in `HostVolumes` the queried volumes that the namespace has.
Result<Value> ask_engines(Api& api, const std::string& job, Value::Map query);

/// Returns a map option of a task's driver, which is a list of maps if it was written as a block.
const Value::Map& driver_map_option(Doc task, const char* name);

struct ConfiguredMount {
    /// A path on the node, or the name of a Docker volume.
    std::string source;
    bool is_writable{};
    std::string target{};
};
/// Returns what the job's containers mount, apart from host volumes and the task's own files.
std::vector<ConfiguredMount> configured_mounts(Doc job);
std::vector<ConfiguredMount> configured_mounts_of_task(Doc task);
/// Returns true if any of the tasks has a mount at `path`.
bool mounts_path(const std::vector<Doc>& tasks, const std::string& path);

/// Returns the task's entry under `key`, which is an object, for changes.
Value::Map& member_object(Value& task, const char* key);
/// Returns the objects in the list under `key`, for changes.
std::vector<Value*> member_objects(Value& parent, const char* key);
/// Returns the tasks of a job, for changes.
std::vector<Value*> mutable_tasks(Value& job);

}  // namespace nl::cli
