// `cluster backup` requests, schedules and shows backups of the whole cluster.
#include "cli/backup/backup.h"
#include "cli/backup/uncovered_mounts.h"
#include "cli/requests/wait.h"

namespace nl::cli {
namespace {

constexpr Duration kClusterBackupPoll = milliseconds(250);
/// This follows the base backups of databases from `deploy`, and retains as many.
constexpr const char* kDefaultClusterSchedule = "30 3 * * *";

/// Prints the last backup's problems, and returns the exit code.
int print_backup_problems(const Context& context, Doc status) {
    for (const Doc problem : status["Problems"].list()) {
        context.error(
            "The backup {}: {}",
            status["Summary"].text().empty() ? "failed" : "is incomplete",
            problem.text()
        );
    }
    return status["Problems"].list().empty() ? 0 : 1;
}

void warn_of_unsaved_recovery_key(const Context& context, Doc status) {
    if (!status["KeySaved"].flag()) {
        context.ui().warn(fmt::format(
            "Backups cannot be restored without the recovery key. Store a copy outside the "
            "cluster:\n"
            "    {} cluster backup -key > recovery.key",
            context.program()
        ));
    }
}

Result<int> show_cluster_backups(Context& context, Api& api) {
    NL_TRY_OR(const Value response, api.get({"cluster", "backup"}), "Error querying backups");
    const Doc status(response);
    Pairs pairs{{"Last Backup", status["Summary"].text()}, {"Schedule", status["Schedule"].text()}};
    if (!status["Schedule"].text().empty()) {
        pairs.emplace_back("Time Zone", status["TimeZone"].text_or("UTC"));
        pairs.emplace_back("Next Backup", context.time(status["NextBackupTime"]));
        pairs.emplace_back(
            "Keep", status["Keep"].integer() == 0 ? "all" : status["Keep"].integer_text()
        );
    }
    if (!status["Exclude"].list().empty()) {
        pairs.emplace_back("Excluded Volumes", join(texts(status["Exclude"].list()), ", "));
    }
    context.ui().line(key_values(pairs));
    if (!status["Backups"].list().empty()) {
        context.ui().section("Backups");
        context.ui().line(join(texts(status["Backups"].list()), "\n"));
    } else if (status["StoreProblem"].text().empty()) {
        context.line("\nThe store has no cluster backup, so the recovery key restores nothing yet."
        );
    }
    const std::string store_problem = status["StoreProblem"].text();
    if (!store_problem.empty()) {
        context.line("\nWarning: {}", store_problem);
    }
    print_uncovered_mounts(context, status);
    warn_of_unsaved_recovery_key(context, status);
    print_backup_problems(context, status);
    for (const Doc subject : status["Conditions"].list()) {
        const Doc verdict = subject["Verdict"];
        if (subject["Kind"].text() == "volume") {
            context.error(
                "The volume \"{}\" needs attention: {}.",
                subject["Name"].text(),
                verdict["Reason"].text()
            );
        } else if (subject["ID"].text() == "store") {
            context.error("The store needs attention.");
        }
        context.error("{}", verdict["Help"].text());
    }
    return status["Conditions"].list().empty() ? 0 : 1;
}

Result<int> schedule_cluster_backups(Context& context, Api& api) {
    if (context.text("schedule").empty()) {
        return context.usage_error("-schedule must be a cron expression, or off");
    }
    const bool disables = context.text("schedule") == "off";
    Value::Map plan{{"Schedule", disables ? "" : context.text("schedule")}};
    context.set_given(plan, {{"time-zone", "TimeZone"}});
    if (context.flags().given("keep")) {
        plan["Keep"] = context.flags().integer("keep");
    }
    if (context.flags().given("exclude")) {
        std::vector<std::string> excluded = context.flags().list("exclude");
        std::erase(excluded, "");
        plan["Exclude"] = Value::List(excluded.begin(), excluded.end());
    }
    NL_TRY_OR(
        const Value status,
        api.put({"cluster", "backup", "schedule"}, {{"merge", "true"}}, plan),
        "Error scheduling backups"
    );
    if (disables) {
        context.line("Scheduled cluster backups are disabled; existing backups are retained");
    } else {
        context.line(
            "Scheduled cluster backups; the next is at {}",
            context.time(Doc(status)["NextBackupTime"])
        );
        warn_of_unsaved_recovery_key(context, status);
    }
    return 0;
}

Result<int> back_up_cluster_now(Context& context, Api& api) {
    NL_TRY_OR(Value status, api.put({"cluster", "backup"}), "Error backing up");
    context.line("Started a backup, which continues if this command is interrupted");
    const std::int64_t request = Doc(status)["Requested"].integer();
    Wait wait(context.env(), &api, {.subject = "the backup", .interval = kClusterBackupPoll});
    std::string reason;
    while (Doc(status)["Completed"].integer() < request && wait.next_round()) {
        if (Doc(status)["Requested"].integer() < request) {
            return failure("Error backing up: the cluster's state was replaced meanwhile");
        }
        NL_TRY_OR(status, api.get({"cluster", "backup"}), "Error waiting for the backup");
        if (const std::string problem = Doc(status)["StoreProblem"].text();
            Doc(status)["Completed"].integer() < request && !problem.empty() &&
            std::exchange(reason, problem) != problem) {
            context.error("Still waiting for the backup, because {}", problem);
        }
    }
    if (const std::string summary = Doc(status)["Summary"].text(); !summary.empty()) {
        context.line("Wrote the backup {}", summary);
        print_uncovered_mounts(context, status);
        warn_of_unsaved_recovery_key(context, status);
    }
    return print_backup_problems(context, status);
}

Result<int> run_cluster_backup(Context& context, Api& api) {
    const FlagValues& flags = context.flags();
    const bool schedules = flags.given("schedule");
    if ((schedules && (context.on("key") || context.on("status"))) ||
        (context.on("key") && context.on("status"))) {
        return context.usage_error("-schedule, -status and -key cannot be combined");
    }
    if (schedules) {
        return schedule_cluster_backups(context, api);
    }
    if (flags.given("keep") || flags.given("time-zone") || flags.given("exclude")) {
        return context.usage_error("-keep, -time-zone and -exclude require -schedule");
    }
    if (context.on("key")) {
        NL_TRY_OR(
            const Value response, api.put({"cluster", "backup", "key"}), "Error reading the key"
        );
        context.line("{}", Doc(response)["Key"].text());
        return 0;
    }
    return context.on("status") ? show_cluster_backups(context, api)
                                : back_up_cluster_now(context, api);
}

}  // namespace

void offer_cluster_backups(const Context& context, Api& api, bool is_first_store) {
    // Only an installed cluster has cluster backups.
    const auto status = api.get({"cluster", "backup"});
    if (!status && is_temporary(status.error())) {
        context.ui().warn(
            "Cannot tell whether cluster backups are scheduled: " + status.error().message
        );
    }
    if (!status) {
        return;
    }
    if (!Doc(*status)["Schedule"].text().empty()) {
        context.line(
            "If this store has no cluster backup, the state and keys are backed up there within a "
            "minute; `{} cluster backup` also backs up the volumes now",
            context.program()
        );
        return;
    }
    const Value::Map plan{{"Schedule", kDefaultClusterSchedule}};
    if (is_first_store && api.put({"cluster", "backup", "schedule"}, {{"merge", "true"}}, plan)) {
        context.line(
            "The cluster and its volumes are backed up every night at 03:30 UTC; `cluster backup "
            "-schedule` changes that"
        );
        warn_of_unsaved_recovery_key(context, *status);
        return;
    }
    context.line(
        "Jobs, variables and keys are not backed up, so the recovery key cannot restore from a new "
        "store. To change that: {} cluster backup -schedule "
        "\"{}\"",
        context.program(),
        kDefaultClusterSchedule
    );
}

void add_cluster_backup_commands(Registry& registry) {
    registry
        .add(
            "cluster backup", "Back up the state, keys, CA, images and volumes", run_cluster_backup
        )
        .help(
            "Writes an encrypted backup of the cluster to its storage (see `operator store "
            "apply`). With the recovery key, `install -restore` brings the cluster back on a new "
            "machine. restic must be installed on nodes that have volumes."
        )
        .example("cluster backup")
        .example("cluster backup -schedule \"0 3 * * *\" -keep 14")
        .bool_flag("key", "Print the recovery key, the one secret that a restore needs.")
        .bool_flag(
            "status",
            "Show the schedule and the backups. Exits with 1 while `top` lists a problem of "
            "backups."
        )
        .text_flag(
            "schedule", "Back up on this cron schedule instead of now; off removes the schedule."
        )
        .text_flag("time-zone", "The schedule's time zone. Defaults to UTC.")
        .integer_flag(
            "keep",
            "The number of backups that the schedule retains; 0 retains all. It is 14 at first."
        )
        .list_flag(
            "exclude",
            "With -schedule, the name of a volume to leave out of all cluster backups. An empty "
            "name includes all again."
        );
}

}  // namespace nl::cli
