#include "cli/backup/backup_files.h"

#include "api/backups/task_facts.h"
#include "backup/restic.h"
#include "backup/tree_merge.h"
#include "base/strings.h"
#include "cli/backup/backup_job.h"
#include "cli/requests/wait.h"
#include "drivers/files/alloc_archive.h"
#include "io/files.h"
#include "io/unique_fd.h"
#include "model/volume_backup.h"

#include <sys/socket.h>
#include <sys/stat.h>

#include <array>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <thread>

namespace nl::cli {
namespace {

Result<Value> start_path_job(
    const Context& context, Api& api, const ApiPath& route, const Query& query, Value::Map request
) {
    request["Path"] = context.text("path");
    return api.put(route, query, std::move(request));
}

/// A failed job would stay in `top`, although its error was just printed, and nothing is broken.
void dismiss_job(const Context& context, Api& api, Doc started) {
    const std::string job = started["JobID"].text();
    if (const auto purged = api.remove({"job", job}, {{"purge", "true"}}); !purged) {
        context.ui().warn(
            fmt::format("The job {} could not be removed: {}", job, purged.error().message)
        );
    }
}

Result<int> follow_path_job(Context& context, Api& api, Doc started) {
    NL_TRY(const int code, follow_backup_job(context, api, started));
    if (code != 0) {
        dismiss_job(context, api, started);
    }
    return code;
}

/// Returns the task's output once it offers its files, or nullopt if the job has ended instead.
Result<std::optional<std::string>> await_export(
    const Context& context, Api& api, const std::string& job
) {
    BackupProgress progress(context, api);
    for (Wait wait(context.env(), &api, {.subject = "job " + job}); wait.next_round();) {
        NL_TRY(const Value stored, api.get({"job", job}));
        if (Doc(stored)["Status"].text() == "dead") {
            break;
        }
        NL_TRY(const Value allocations, api.get({"job", job, "allocations"}));
        if (std::string output = progress.poll(allocations);
            output.contains(api::kExportReadyPrefix) && output.ends_with('\n')) {
            return std::optional(std::move(output));
        }
    }
    return std::nullopt;
}

/// Unpacks the last component of -path into the empty directory `into`.
Result<void> download_export(
    const Context& context, Api& api, const std::string& job, const std::string& into
) {
    const std::string root = fmt::format("{}/{}", model::kExportPath, api::kRestoredFilesPath);
    const std::string path = strings::clean_path(root + "/" + context.text("path"));
    const std::size_t parent = path == root ? root.size() : path.rfind('/');
    bool is_complete = false;
    const auto rename = [&](const std::string& name) {
        is_complete =
            is_complete || name == fmt::format("{}/{}", model::kExportPath, api::kExportEndPath);
        return backup::is_within_path(name, path) && name != root ? name.substr(parent + 1) : "";
    };
    // Unlike a pipe, a socket can be written to without the risk of SIGPIPE.
    std::array<int, 2> ends{-1, -1};
    if (::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends.data()) != 0) {
        return failure("cannot create a socket: {}", std::strerror(errno));
    }
    io::UniqueFd sending(ends[0]);
    Result<void> unpacked;
    std::thread unpacker([&, receiving = io::UniqueFd(ends[1])]() mutable {
        unpacked =
            drivers::unpack_tar(receiving.get(), into, {.rename = rename, .is_for_caller = true});
        receiving.reset();
    });
    const Result<void> streamed = api.stream(
        {"volume", "backup", context.argument(0), "export"},
        {{"job", job}},
        [&](std::string_view bytes) {
            while (!bytes.empty()) {
                const ssize_t sent =
                    ::send(sending.get(), bytes.data(), bytes.size(), MSG_NOSIGNAL);
                if (sent < 0 && errno != EINTR) {
                    return false;
                }
                bytes.remove_prefix(static_cast<std::size_t>(std::max<ssize_t>(sent, 0)));
            }
            return true;
        }
    );
    sending.reset();
    unpacker.join();
    if (unpacked && is_complete) {
        return {};
    }
    NL_TRY_VOID(streamed);
    NL_TRY_VOID(unpacked);
    return failure("the download was cut off: run the command again");
}

Result<int> copy_export(Context& context, Api& api, Doc started, const std::string& staging) {
    const std::string job = started["JobID"].text();
    NL_TRY_OR(const auto output, await_export(context, api, job), "Error waiting for the backup");
    if (!output) {
        NL_TRY(const int code, follow_backup_job(context, api, started));
        return std::max(code, 1);
    }
    context.ui().raw(*output);
    NL_TRY_VOID_OR(download_export(context, api, job, staging), "Error downloading");
    const std::string directory = context.text("output");
    const backup::MergeOptions options{.replaces = context.on("replace")};
    NL_TRY_OR(const auto merged, backup::merge_tree(staging, directory, options), "Error");
    context.line("{}", merged.summary(directory));
    NL_TRY_VOID_OR(merged.check_complete(options), "Error");
    return 0;
}

Result<int> restore_to_directory(
    Context& context, Api& api, const Query& query, Value::Map request
) {
    const std::string directory = context.text("output");
    if (directory.empty() || context.on("detach")) {
        return context.usage_error(
            "-output must name a directory, and cannot be combined with -detach"
        );
    }
    NL_TRY_VOID_OR(io::make_directories(directory, ACCESSPERMS), "Error");
    std::string staging = directory + "/.nomad-restore-XXXXXX";
    if (::mkdtemp(staging.data()) == nullptr) {
        return failure("Error: cannot write to {}: {}", directory, std::strerror(errno));
    }
    const auto started = start_path_job(
        context, api, {"volume", "backup", context.argument(0), "export"}, query, std::move(request)
    );
    Result<int> code = started ? copy_export(context, api, *started, staging)
                               : failure_of(started.error(), "Error restoring");
    if (started) {
        // This also makes the task delete its copy.
        dismiss_job(context, api, *started);
    }
    std::error_code ignored;
    std::filesystem::remove_all(staging, ignored);
    return code;
}

}  // namespace

Result<int> list_backup_files(Context& context, Api& api, const Query& query, Value::Map request) {
    NL_TRY_OR(
        const Value started,
        start_path_job(
            context,
            api,
            {"volume", "backup", context.argument(0), "files"},
            query,
            std::move(request)
        ),
        "Error reading backups"
    );
    return follow_path_job(context, api, started);
}

Result<int> restore_backup_path(
    Context& context, Api& api, const Query& query, Value::Map request
) {
    for (const char* flag : {"create", "to", "cancel", "as-is", "force"}) {
        if (context.flags().given(flag)) {
            return context.usage_error(fmt::format("-path cannot be combined with -{}", flag));
        }
    }
    if (context.text("path").empty()) {
        return context.usage_error(
            "-path must name a file or a directory of the backup, or / for all"
        );
    }
    if (context.flags().given("output")) {
        return restore_to_directory(context, api, query, std::move(request));
    }
    NL_TRY_OR(
        const Value started,
        start_path_job(
            context,
            api,
            {"volume", "restore", context.argument(0), "path"},
            query,
            std::move(request)
        ),
        "Error restoring"
    );
    return follow_path_job(context, api, started);
}

}  // namespace nl::cli
