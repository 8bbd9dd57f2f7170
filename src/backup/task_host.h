#pragma once
// What a backup task needs from the command that runs it: its flags, its output and the API.

#include "base/error.h"
#include "base/time.h"
#include "base/value.h"

#include <functional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace nl::backup {

using Query = std::vector<std::pair<std::string, std::string>>;
using Row = std::vector<std::string>;

struct TaskReply {
    int status{};
    std::string body;
};

struct TaskHost {
    /// The paths of restic and its cache, of the client's state directory, and of the volume if
    /// the task has claimed it.
    std::string restic;
    std::string cache;
    std::string state;
    std::string mount;
    StringMap environment;

    /// Sends one request to /v1/volume/backup-task/`route`.
    std::function<Result<TaskReply>(const char* method, const char* route, const std::string& body)>
        request;
    /// Streams /v1/volume/backup-task/command until `on_bytes` returns false.
    std::function<Result<void>(Query, const std::function<bool(std::string_view)>& on_bytes)>
        stream_command;

    std::function<void(std::string_view)> print;
    /// These format a time and a table as the other commands do.
    std::function<std::string(WallTime)> time;
    std::function<std::string(const std::vector<Row>&)> table;

    template <class... Args>
    void line(fmt::format_string<Args...> format, Args&&... args) const {
        print(fmt::format(format, std::forward<Args>(args)...));
    }
};

/// Runs the task of a backup job to its end, and reports the result to the servers.
Result<void> run_task(const TaskHost& host);

}  // namespace nl::backup
