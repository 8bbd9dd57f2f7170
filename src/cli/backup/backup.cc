// The `volume backup` and `volume restore` commands.
#include "cli/backup/backup.h"

#include "base/strings.h"
#include "cli/backup/backup_files.h"
#include "cli/backup/backup_job.h"
#include "cli/volume/volume_move.h"
#include "cli/volume/volume_restore.h"
#include "expr/cron.h"
#include "model/volume_backup.h"

#include <algorithm>
#include <array>

namespace nl::cli {
namespace {

constexpr std::int64_t kBackupsKeptDefault = 7;
constexpr const char* kVolumeKeyExport = "operator store key > backup.key";
constexpr std::array<std::string_view, 11> kBackupBlockKeys{
    "schedule",
    "time_zone",
    "keep",
    "before",
    "after",
    "task",
    "timeout",
    "max_pause",
    "database",
    "test_schedule",
    "check"
};

/// Converts a hook to an argument list. A string runs in the task's shell; a list is used as is.
Value backup_command(Doc given) {
    if (given.value().as_list() != nullptr) {
        return Value::List(given.list());
    }
    return given.text().empty() ? Value() : Value::List{"/bin/sh", "-c", given.text()};
}

/// Converts the keys of a `backup` block to the API's backup plan.
Result<Value> backup_plan(const Value& given) {
    const Doc block(given);
    const bool repeats = !block["schedule"].is_null();
    Value::Map out{
        {"Schedule", block["schedule"].text()},
        {"TimeZone", block["time_zone"].text()},
        {"Keep", repeats ? kBackupsKeptDefault : 0},
        {"Before", backup_command(block["before"])},
        {"After", backup_command(block["after"])},
        {"Task", block["task"].text()},
        {"Database", block["database"].text()},
        {"TestSchedule", block["test_schedule"].text()},
        {"Check", backup_command(block["check"])},
    };
    if (repeats) {
        NL_TRY_VOID_OR(expr::Cron::parse(block["schedule"].text()), "invalid schedule");
    }
    if (const Doc keep = block["keep"]; !keep.is_null()) {
        const bool is_number = keep.value().as_int() != nullptr;
        const std::int64_t count =
            is_number ? keep.integer() : parse_integer(keep.text()).value_or(-1);
        if (count < 0) {
            return failure("keep must be the number of backups to retain, or 0 to retain all");
        }
        out["Keep"] = count;
    }
    if (!block["timeout"].is_null()) {
        NL_TRY_OR(
            const Duration timeout, parse_duration(block["timeout"].text()), "invalid timeout"
        );
        out["Timeout"] = timeout.ns;
    }
    if (!block["max_pause"].is_null()) {
        NL_TRY_OR(
            const Duration pause, parse_duration(block["max_pause"].text()), "invalid max_pause"
        );
        out["MaxPause"] = pause.ns;
    }
    return Value(std::move(out));
}

Query backup_query(const Context& context) {
    return context.query({{"type", "type"}, {"node", "node_id"}});
}

Query backup_query(const char* type, Doc volume) {
    Query out{{"type", type}};
    if (const std::string ns = volume["Namespace"].text(); !ns.empty()) {
        out.emplace_back("namespace", ns);
    }
    return out;
}

void warn_of_unsaved_key(const Context& context, Doc status) {
    if (status["KeySaved"].flag()) {
        return;
    }
    const auto api = context.open_api();
    context.ui().warn(fmt::format(
        "The backup encryption key exists only in this cluster, and backups cannot be restored "
        "without it. Store a copy elsewhere:\n    {} {}",
        context.program(),
        api ? key_export_command(**api) : kVolumeKeyExport
    ));
}

/// Also accepts the form that PostgreSQL prints, such as "2027-01-31 14:05:00.25+01".
Result<WallTime> parse_restore_time(std::string text) {
    constexpr std::size_t kDateChars = 10;
    constexpr std::size_t kHourZoneChars = 3;
    text = strings::replace_all(text, " UTC", "Z");
    if (text.size() > kDateChars + kHourZoneChars) {
        text[kDateChars] = text[kDateChars] == ' ' ? 'T' : text[kDateChars];
        const char sign = text[text.size() - kHourZoneChars];
        text += sign == '+' || sign == '-' ? ":00" : "";
    }
    return parse_rfc3339(text);
}

Result<void> set_backup_schedule(
    Context& context, Api& api, const std::string& name, const Query& query, const Value& plan
) {
    NL_TRY_VOID(api.put({"volume", "backup", name, "schedule"}, query, plan));
    NL_TRY(const Value response, api.get({"volume", "backup", name}, query));
    const Doc status(response);
    context.line(
        "Scheduled backups of \"{}\"; the next is at {}",
        status["Name"].text(),
        context.time(status["NextBackupTime"])
    );
    warn_of_unsaved_key(context, status);
    return {};
}

/// Prints the backup status. Returns false if there is nothing to print.
bool show_backup_status(const Context& context, Doc status, const Pairs& head = {}) {
    if (status["LastBackupTime"].integer() == 0 && status["Schedule"].text().empty() &&
        status["Problem"].text().empty() && status["RunningJobID"].text().empty() &&
        status["Database"].text() != model::kPostgres) {
        return false;
    }
    const auto when = [&](const char* key) {
        const Doc time = status[key];
        return time.integer() == 0 ? std::string("never")
                                   : fmt::format("{} ({})", context.time(time), context.ago(time));
    };
    Pairs pairs{{"Last Backup", when("LastBackupTime")}, {"Last Verified", when("LastVerifyTime")}};
    if (!status["RestorableTime"].is_null()) {
        pairs.emplace(pairs.begin(), "Restorable To", when("RestorableTime"));
        pairs.emplace_back("Last Tested", when("LastTestTime"));
    }
    if (status["Database"].text() == model::kPostgres) {
        pairs.emplace_back(
            "Method",
            status["Archives"].flag() ? "base backups and WAL archiving"
                                      : fmt::format(
                                            "base backups only; to archive WAL, run `volume backup "
                                            "-schedule \"0 3 * * *\" {}`",
                                            status["Name"].text()
                                        )
        );
    }
    if (status["LastBackupTime"].integer() != 0) {
        pairs.emplace_back("Backup ID", status["LastBackupID"].text());
        pairs.emplace_back(
            "Size", binary_size(static_cast<std::uint64_t>(status["SizeBytes"].integer()))
        );
    }
    if (!status["Schedule"].text().empty()) {
        pairs.emplace_back(
            "Schedule", fmt::format("{} ({})", status["Schedule"].text(), status["TimeZone"].text())
        );
        pairs.emplace_back("Next Backup", when("NextBackupTime"));
        pairs.emplace_back(
            "Keep", status["Keep"].integer() == 0 ? "all" : status["Keep"].integer_text()
        );
    }
    if (const std::string schedule = status["TestSchedule"].text(); !schedule.empty()) {
        pairs.emplace_back("Test Schedule", schedule);
    }
    if (const std::string warning = status["TestWarning"].text(); !warning.empty()) {
        pairs.emplace_back("Restore Tests", warning);
    }
    if (const std::string job = status["RunningJobID"].text(); !job.empty()) {
        pairs.emplace_back("Running", job);
    }
    if (const std::string problem = status["Problem"].text(); !problem.empty()) {
        pairs.emplace_back("Problem", context.ui().red(problem));
    }
    if (const std::string warning = status["Warning"].text(); !warning.empty()) {
        pairs.emplace_back("Warning", "the last backup is inconsistent: " + warning);
    }
    if (status["FileByFile"].flag()) {
        pairs.emplace_back("File by File", "accepted, so inconsistent backups succeed");
    }
    if (!head.empty()) {
        context.ui().line(key_values(head));
    }
    context.ui().section("Backups");
    context.ui().line(key_values(pairs));
    if (status["LastBackupTime"].integer() != 0 || !status["Schedule"].text().empty()) {
        warn_of_unsaved_key(context, status);
    }
    return true;
}

Value backup_flags(const Context& context) {
    Value::Map given;
    context.set_given(
        given,
        {{"schedule", "schedule"},
         {"time-zone", "time_zone"},
         {"keep", "keep"},
         {"before", "before"},
         {"after", "after"},
         {"task", "task"},
         {"timeout", "timeout"},
         {"max-pause", "max_pause"},
         {"database", "database"},
         {"check", "check"}}
    );
    return given;
}

Result<int> run_restore_test(Context& context, Api& api, const std::string& name, Doc given) {
    const bool has_other = std::ranges::any_of(given.map(), [](const auto& flag) {
        return flag.first != "schedule" && flag.first != "check";
    });
    if (has_other || context.on("verify") || context.on("list")) {
        return context.usage_error("-test can be combined only with -check and -schedule");
    }
    const std::string schedule = given["schedule"].text();
    const Value::Map body{{"Schedule", schedule}, {"Check", backup_command(given["check"])}};
    NL_TRY_OR(
        const Value started,
        api.put({"volume", "backup", name, "test"}, backup_query(context), body),
        "Error testing the backups"
    );
    if (schedule.empty()) {
        return follow_backup_job(context, api, started);
    }
    context.line(
        "Restore tests of \"{}\" {}",
        name,
        schedule == "off" ? "are disabled" : fmt::format("run on the schedule \"{}\"", schedule)
    );
    return 0;
}

/// Returns the fields of a request that select a backup.
Result<Value::Map> backup_selection(const Context& context) {
    Value::Map out;
    context.set_given(out, {{"backup", "BackupID"}});
    if (context.flags().given("time")) {
        const auto time = parse_restore_time(context.text("time"));
        if (!time || time->unix_ns <= 0) {
            return failure(
                "-time must have a date, a time and a zone, as in 2027-01-31T14:05:00Z, got \"{}\"",
                context.text("time")
            );
        }
        out["TargetTime"] = time->unix_ns;
    }
    return out;
}

Result<int> set_file_by_file(const Context& context, Api& api, const std::string& name) {
    const bool accepts = context.on("file-by-file");
    NL_TRY_VOID_OR(
        api.put(
            {"volume", "backup", name, "settings"},
            backup_query(context),
            Value::Map{{"FileByFile", accepts}}
        ),
        "Error changing the setting"
    );
    context.line(
        "Inconsistent backups of \"{}\" are {}", name, accepts ? "accepted" : "failures again"
    );
    return 0;
}

Result<int> run_volume_backup(Context& context, Api& api) {
    const std::string name = context.argument(0);
    const Value given = backup_flags(context);
    const FlagValues& flags = context.flags();
    const bool has_other_action = context.on("test") || context.on("verify") ||
                                  context.on("list") || !Doc(given).map().empty();
    if ((context.on("files") && (has_other_action || flags.given("file-by-file"))) ||
        (flags.given("file-by-file") && has_other_action)) {
        return context.usage_error(
            "-files and -file-by-file cannot be combined with another action, or with flags that "
            "configure a backup"
        );
    }
    if (context.on("files")) {
        const auto selection = backup_selection(context);
        return selection ? list_backup_files(context, api, backup_query(context), *selection)
                         : context.usage_error(selection.error().message);
    }
    if (flags.given("path") || flags.given("backup") || flags.given("time")) {
        return context.usage_error("-path, -backup and -time require -files");
    }
    if (flags.given("file-by-file")) {
        return set_file_by_file(context, api, name);
    }
    if (context.on("test")) {
        return run_restore_test(context, api, name, given);
    }
    if (context.flags().given("check") && !context.flags().given("schedule")) {
        return context.usage_error("-check requires -test or -schedule");
    }
    if (context.on("verify") || context.on("list")) {
        if ((context.on("verify") && context.on("list")) || !Doc(given).map().empty()) {
            return context.usage_error(
                "-verify and -list cannot be combined with each other or with flags that configure "
                "a backup"
            );
        }
        const char* action = context.on("list") ? "list" : "verify";
        NL_TRY_OR(
            const Value started,
            api.put({"volume", "backup", name, action}, context.query({{"type", "type"}})),
            "Error reading backups"
        );
        return follow_backup_job(context, api, started);
    }
    const Query query = backup_query(context);
    if (context.text("schedule") == "off") {
        NL_TRY_VOID_OR(
            api.remove({"volume", "backup", name, "schedule"}, query),
            "Error removing the backup schedule"
        );
        context.line(
            "Scheduled backups of \"{}\" are disabled; existing backups are retained", name
        );
        return 0;
    }
    NL_TRY_OR(Value plan, backup_plan(given), "Error");
    if (flags.given("schedule")) {
        for (const auto& [flag, field] :
             {std::pair("time-zone", "TimeZone"),
              {"keep", "Keep"},
              {"before", "Before"},
              {"after", "After"},
              {"task", "Task"}}) {
            if (!flags.given(flag)) {
                plan.as_map()->erase(field);
            }
        }
        Query merging = query;
        merging.emplace_back("merge", "true");
        NL_TRY_VOID_OR(
            set_backup_schedule(context, api, name, merging, plan), "Error scheduling backups"
        );
        return 0;
    }
    NL_TRY_OR(
        const Value started, api.put({"volume", "backup", name}, query, plan), "Error backing up"
    );
    NL_TRY(const int code, follow_backup_job(context, api, started));
    const Value status = api.get_for_display({"volume", "backup", name}, query);
    if (!status.is_null() && code == 0) {
        warn_of_unsaved_key(context, status);
    }
    return code;
}

/// Creates the host volume to restore into, and returns its ID.
Result<std::string> create_restore_volume(Context& context, Api& api) {
    Value::List constraints{Value(Value::Map{
        {"LTarget", fmt::format("${{attr.driver.{}}}", model::kBackupDriver)}, {"Operand", "is_set"}
    })};
    Value::Map volume{{"Name", context.argument(0)}, {"PluginID", "mkdir"}};
    const auto existing = api.get({"volume", "backup", context.argument(0)}, backup_query(context));
    if (existing || existing.error().code != ErrorCode::NotFound) {
        return failure(
            "{}",
            existing
                ? "the volume already exists; omit -create, select another node with -node, or "
                  "use -to if its node is lost"
                : existing.error().message
        );
    }
    if (const std::string typed = context.text("node"); !typed.empty()) {
        NL_TRY(const Value node, find_volume_node(api, typed));
        volume["NodeID"] = Doc(node)["ID"].text();
    }
    volume["Constraints"] = std::move(constraints);
    NL_TRY(
        const Value response,
        api.put(
            {"volume", "host", "create"},
            {},
            Value::Map{{"Volume", std::move(volume)}, {"ForRestore", true}}
        )
    );
    const std::string id = Doc(response)["Volume"]["ID"].text();
    context.line("Created host volume {} with ID {}", context.argument(0), id);
    if (const std::string warnings = Doc(response)["Warnings"].text(); !warnings.empty()) {
        context.ui().warn(warnings);
    }
    return id;
}

void print_schedule_after_restore(const Context& context, Api& api, const std::string& name) {
    const Value response = api.get_for_display({"volume", "backup", name}, backup_query(context));
    if (response.is_null()) {
        return;
    }
    const Doc status(response);
    if (status["Schedule"].text().empty()) {
        context.line(
            "\"{}\" has no backup schedule; `volume backup -schedule` sets one",
            status["Name"].text()
        );
    } else {
        context.line(
            "\"{}\" is backed up on the schedule \"{}\"; the next backup is at {}",
            status["Name"].text(),
            status["Schedule"].text(),
            context.time(status["NextBackupTime"])
        );
    }
}

Result<Value> start_restore_job(
    const Context& context, Api& api, const std::string& name, const Value& body
) {
    auto started = api.put({"volume", "restore", name}, backup_query(context), body);
    if (!started) {
        return fail(
            started.error().code,
            "Error restoring: {}{}",
            started.error().message,
            started.error().code == ErrorCode::NotFound
                ? "\nUse -create to restore into a new host volume"
                : ""
        );
    }
    return started;
}

Result<Value> start_first_restore_job(
    const Context& context, Api& api, const std::string& name, const Value& body
) {
    auto started = start_restore_job(context, api, name, body);
    // After a temporary failure, the restore may have started nevertheless.
    if (!started && context.on("create") && !is_temporary(started.error()) &&
        api.remove({"volume", "host", name})) {
        started.error().message += "\nThe new volume was deleted again.";
    }
    return started;
}

/// A helper task that cannot start fails its job. The servers then leave it out of the next one.
Result<int> restore_in_place(
    Context& context, Api& api, const std::string& name, const Value& body
) {
    NL_TRY(const Value first, start_first_restore_job(context, api, name, body));
    NL_TRY(const int code, follow_backup_job(context, api, first));
    if (code == 0) {
        return 0;
    }
    NL_TRY_OR(
        const Value allocations,
        api.get({"job", Doc(first)["JobID"].text(), "allocations"}),
        "Error reading allocations"
    );
    const bool lacks_helper = std::ranges::any_of(Doc(allocations).list(), [](Doc alloc) {
        const Doc helper = alloc["TaskStates"]["database"];
        return helper["Failed"].flag() && read_time(helper["StartedAt"]).is_zero();
    });
    if (!lacks_helper) {
        return code;
    }
    context.line("The check cannot start, so the restore continues without it");
    NL_TRY(const Value second, start_restore_job(context, api, name, body));
    return follow_backup_job(context, api, second);
}

Result<int> run_volume_restore(Context& context, Api& api) {
    std::string name = context.argument(0);
    if (context.on("create") && context.text("type") == "csi") {
        return context.usage_error(
            "-create supports only host volumes; create a CSI volume with `volume create` first"
        );
    }
    const auto selection = backup_selection(context);
    if (!selection) {
        return context.usage_error(selection.error().message);
    }
    Value::Map body = *selection;
    body.insert(
        {{"Replace", context.on("replace")},
         {"AsIs", context.on("as-is")},
         {"Force", context.on("force")}}
    );
    context.set_given(body, {{"from", "From"}, {"from-type", "FromType"}});
    if (context.flags().given("path") || context.flags().given("output")) {
        return restore_backup_path(context, api, backup_query(context), std::move(body));
    }
    const bool is_lost = context.flags().given("to") || context.on("cancel");
    if (context.on("create") && !is_lost) {
        NL_TRY_OR(name, create_restore_volume(context, api), "Error creating volume \"{}\"", name);
    }
    if (is_lost) {
        return restore_lost_volume(context, api, std::move(body));
    }
    NL_TRY(const int code, restore_in_place(context, api, name, body));
    if (code == 0) {
        print_schedule_after_restore(context, api, name);
    } else if (context.on("create")) {
        // The servers delete the new volume if there was no backup to choose.
        NL_TRY(const Value volume, api.find({"volume", "backup", name}, backup_query(context)));
        if (volume.is_null()) {
            context.error("The new volume was deleted again.");
            return code;
        }
        context.error(
            "No job uses the new volume until a restore succeeds. Try again without -create, or "
            "delete it: {} volume delete -type host {}",
            context.program(),
            name
        );
    }
    return code;
}

std::vector<FlagSpec> backup_volume_flags() {
    return {
        text_flag(
            "type",
            "The volume type, host or csi. Required if both types have a volume with this name."
        ),
        text_flag(
            "node", "The node's name or ID. Required if several nodes have a volume with this name."
        ),
        bool_flag("detach", "Do not wait for the job to finish."),
    };
}

}  // namespace

const char* key_export_command(Api& api) {
    const Value status = api.get_for_display({"cluster", "backup"});
    return Doc(status)["Schedule"].text().empty() ? kVolumeKeyExport
                                                  : "cluster backup -key > recovery.key";
}

Result<Value> read_backup_block(const Value::Map& specification) {
    const auto at = specification.find("backup");
    if (at == specification.end()) {
        return Value();
    }
    const Doc all(at->second);
    const Doc block = all.list().size() == 1 ? all.at(0) : all;
    for (const auto& [key, value] : block.map()) {
        if (std::ranges::find(kBackupBlockKeys, key) == kBackupBlockKeys.end()) {
            return failure(
                "Error in the backup block: unknown key \"{}\"; valid keys are {}",
                key,
                fmt::join(kBackupBlockKeys, ", ")
            );
        }
    }
    if (block["schedule"].is_null()) {
        return failure(
            "Error: a volume can have only one backup block, and the block must set a schedule"
        );
    }
    NL_TRY_OR(Value plan, backup_plan(block.value()), "Error in the backup block");
    return plan;
}

Result<void> schedule_new_volume(
    Context& context, Api& api, const char* type, Doc volume, const Value& plan
) {
    if (plan.is_null()) {
        return {};
    }
    const std::string id = volume["ID"].text();
    const auto set = set_backup_schedule(context, api, id, backup_query(type, volume), plan);
    if (!set) {
        return failure(
            "Error: the volume exists, but its backups could not be scheduled: {}\n"
            "Fix the problem, then run this command again{}",
            set.error().message,
            std::string_view(type) == "host" ? " with -id " + id : ""
        );
    }
    return {};
}

void show_volume_backups(const Context& context, Api& api, const char* type, Doc volume) {
    const std::string id = volume["ID"].text();
    const Value status = api.get_for_display({"volume", "backup", id}, backup_query(type, volume));
    if (!status.is_null()) {
        show_backup_status(context, status);
    }
}

bool show_static_volume_backups(const Context& context, Api& api, const std::string& name) {
    const Value nodes = context.wants_object() ? Value() : api.get_for_display({"nodes"});
    bool shown = false;
    for (const Value& item : Doc(nodes).list()) {
        const Doc node(item);
        if (node["HostVolumes"][name].is_null()) {
            continue;
        }
        const auto status = api.get_for_display(
            {"volume", "backup", name}, {{"type", "host"}, {"node_id", node["ID"].text()}}
        );
        const Pairs head{
            {"Name", name}, {"Node ID", node["ID"].text()}, {"Node Name", node["Name"].text()}
        };
        if (!status.is_null() && show_backup_status(context, status, head)) {
            context.line("");
            shown = true;
        }
    }
    return shown;
}

void add_backup_commands(Registry& registry) {
    registry
        .add(
            "volume backup",
            "Back up a volume, or list, verify or test its backups",
            run_volume_backup
        )
        .argument("name")
        .help(
            "Writes an encrypted, incremental backup of a host or CSI volume to the cluster's "
            "storage (see `operator store apply`). restic must be installed on the volume's node. "
            "Tasks that are writing to the volume are paused briefly, so that the backup is "
            "consistent. "
            "Without -before and -after, the commands from the volume's schedule are used. `volume "
            "status` shows when a volume was last backed up, verified and tested."
        )
        .example("volume backup db")
        .example("volume backup -schedule \"0 3 * * *\" -keep 14 db")
        .example("volume backup -files -path photos uploads")
        .example("volume backup -verify db")
        .example("volume backup -test -schedule \"0 5 * * 0\" db")
        .bool_flag("list", "List the volume's backups, even if the volume was deleted.")
        .bool_flag("files", "List the files of the newest backup, even if the volume was deleted.")
        .text_flag("path", "With -files, list only this file or directory.")
        .text_flag("backup", "With -files, the ID of another backup.")
        .text_flag("time", "With -files, list the last backup before this time.")
        .bool_flag(
            "file-by-file",
            "Accept inconsistent backups of a volume of logs or uploads, so that they succeed; "
            "-file-by-file=false withdraws that. It makes no backup."
        )
        .bool_flag("verify", "Read all of the volume's backups in full and check their integrity.")
        .bool_flag(
            "test",
            "Restore the newest backup into a scratch directory and check it; with -schedule, do "
            "so regularly."
        )
        .text_flag(
            "check", "A shell command that checks the restored files in a test, in the job's image."
        )
        .text_flag(
            "database",
            "postgres makes base backups and, with a schedule, archives WAL; none copies files."
        )
        .text_flag(
            "schedule", "Back up on this cron schedule instead of now; off removes the schedule."
        )
        .text_flag("time-zone", "The schedule's time zone. Defaults to UTC.")
        .text_flag(
            "keep",
            "The number of recent backups to retain; 0 retains all. A new schedule retains 7."
        )
        .text_flag("before", "A shell command to run first, in a task that uses the volume.")
        .text_flag("after", "A shell command to run afterwards, even if the backup fails.")
        .text_flag(
            "task",
            "The task that runs -before and -after. Defaults to a task that mounts the volume."
        )
        .text_flag("timeout", "The timeout for each of -before and -after. Defaults to 1h.")
        .text_flag(
            "max-pause",
            "How long the volume's writers may be paused; 0s never pauses them. Defaults to 10s."
        )
        .flags(backup_volume_flags());

    registry.add("volume restore", "Restore a backup into a volume", run_volume_restore)
        .argument("name")
        .help(
            "Restores the latest backup into a volume that no job is using. A PostgreSQL whose WAL "
            "is archived recovers to its latest transaction, or to -time. To restore another "
            "cluster's backups, configure the same storage and import that cluster's key with "
            "`operator store key -import`. With -path, it restores one file or directory, and jobs "
            "may keep running."
        )
        .example("volume restore -replace db")
        .example("volume restore -create -from db -backup 4f1c09aa db-copy")
        .example("volume restore -replace -time 2027-01-31T14:05:00Z shop-postgres_data")
        .example("volume restore -path photos/cat.jpg uploads")
        .text_flag("path", "Restore only this file or directory, given from the volume's root.")
        .text_flag(
            "output", "With -path, write to this directory on this machine instead of the volume."
        )
        .text_flag("time", "Restore the data as it was at this time, such as 2027-01-31T14:05:00Z.")
        .bool_flag(
            "as-is",
            "Restore the files unchanged: replay no WAL, load no dump, and let PostgreSQL start on "
            "an inconsistent backup."
        )
        .bool_flag(
            "force",
            "Restore although the old node's database still writes, which stops it, or although "
            "the restored one lacks transactions, accepts no login or has no room next to the old "
            "files."
        )
        .text_flag("backup", "The ID of a backup or a volume, as shown by `volume backup -list`.")
        .text_flag(
            "from", "The volume from which the backup was taken. Defaults to the target volume."
        )
        .text_flag(
            "from-type",
            "The type of the -from volume, host or csi, if it differs from the target's."
        )
        .text_flag("to", "Bring the host volume of a lost node back on this node, with its jobs.")
        .bool_flag("cancel", "Cancel a restore that was started with -to.")
        .bool_flag("create", "Create the volume first, as a dynamic host volume.")
        .bool_flag(
            "replace",
            "Delete the volume's existing contents once the backup has been read. With -path, "
            "overwrite files that differ."
        )
        .flags(backup_volume_flags());
    add_store_verify_command(registry);
}

}  // namespace nl::cli
