// The driver of backup jobs starts this hidden command on the volume's node, with the task's own
// socket as the API's address and its identity as the token.
#include "backup/task_host.h"
#include "cli/context.h"
#include "model/volume_backup.h"

namespace nl::cli {
namespace {

backup::TaskHost backup_task_host(const Context& context, Api& api) {
    backup::TaskHost host;
    host.restic = context.text("restic");
    host.cache = context.text("cache");
    host.state = context.text("state");
    host.mount = context.text("mount");
    host.environment = context.env().variables_with_prefix("");
    host.request = [&api](
                       const char* method, const char* route, const std::string& body
                   ) -> Result<backup::TaskReply> {
        NL_TRY(HttpReply reply, api.exchange(method, {"volume", "backup-task", route}, {}, body));
        return backup::TaskReply{reply.status, std::move(reply.body)};
    };
    host.stream_command = [&api](Query query, const auto& on_bytes) {
        return api.stream({"volume", "backup-task", "command"}, std::move(query), on_bytes);
    };
    host.print = [&context](std::string_view text) { context.line("{}", text); };
    host.time = [&context](WallTime time) { return context.time(time); };
    host.table = [](const std::vector<Row>& rows) { return table(rows); };
    return host;
}

Result<int> run_backup_task(Context& context, Api& api) {
    if (context.text("restic").empty()) {
        return failure(
            "This command is used internally by backup jobs; run `volume backup` to start a backup"
        );
    }
    const Result<void> done = backup::run_task(backup_task_host(context, api));
    if (done) {
        return 0;
    }
    // The driver copies this file into the task's last event. The log is the fallback.
    if (!context.env().write_file(context.text("failure"), done.error().message)) {
        context.error("Failed to write the failure reason to the file that the task driver reads");
    }
    return failure_of(done.error(), "Error");
}

}  // namespace

void add_backup_task_commands(Registry& registry) {
    registry.add(model::kBackupTaskCommand, "Run the task of a backup job", run_backup_task)
        .hidden()
        .help("Nodes run this internal command for `volume backup` and `volume restore`.")
        .text_flag("restic", "The path of the restic executable.")
        .text_flag("cache", "The restic cache directory.")
        .text_flag("state", "The client's state directory.")
        .text_flag("mount", "The volume's mount path, if the task has claimed it.")
        .text_flag("failure", "The file to which a failure reason is written.");
}

}  // namespace nl::cli
