// `job submit` runs a command, or a command for each of many inputs, as an ordinary batch job.

#include "api/images/manifest.h"
#include "base/shell_quote.h"
#include "base/strings.h"
#include "cli/batch_queue/batch_queue.h"
#include "cli/context.h"
#include "cli/deploy/engine_query.h"
#include "cli/deploy/image_packer.h"
#include "cli/deploy/job_images.h"
#include "cli/requests/decode.h"
#include "cli/requests/items.h"
#include "cli/requests/submission_lookup.h"
#include "cli/submit/here_job.h"
#include "cli/submit/here_limits.h"
#include "cli/submit/here_placement.h"
#include "cli/submit/input_notices.h"
#include "cli/submit/item_command.h"
#include "cli/submit/item_session.h"
#include "cli/submit/output_files.h"
#include "cli/submit/recorded_source.h"
#include "cli/submit/resume_inputs.h"
#include "cli/submit/shared_directories.h"
#include "cli/submit/stop_on_interrupt.h"
#include "cli/submit/submission.h"
#include "cli/submit/submit_usage.h"
#include "cli/submit/submitted_files.h"
#include "cli/submit/submitted_job.h"
#include "cli/submit/submitter_environment.h"
#include "drivers/files/file_times.h"
#include "model/runs/item_template.h"
#include "model/runs/stored_inputs.h"
#include "model/runs/submit_marks.h"
#include "model/runs/submitted.h"
#include "model/runs/submitter.h"

#include <algorithm>
#include <filesystem>
#include <ranges>

namespace nl::cli {
namespace {

/// The repository of all uploads. Jobs refer to them by digest.
constexpr const char* kSubmissionImageName = "submitted";

/// Returns the first suitable driver that a node has. If the token cannot list the nodes, it is the
/// usual one.
Result<std::string> choose_submission_driver(const Context& context, Api& api) {
    if (context.flags().given("driver")) {
        return context.text("driver");
    }
    const std::vector<std::string> drivers = context.text("image").empty()
                                                 ? std::vector<std::string>{"exec", "raw_exec"}
                                                 : std::vector<std::string>{"docker", "podman"};
    // The job file can be printed without a cluster.
    NL_TRY_OR(
        const Value nodes,
        context.on("print") ? api.get_for_display({"nodes"}) : api.find_if_allowed({"nodes"}),
        "Error submitting job"
    );
    for (const std::string& driver : drivers) {
        // A node that is down counts, so that an outage does not take the isolation away.
        if (std::ranges::any_of(Doc(nodes).list(), [&](Doc node) {
                return node["Drivers"][driver]["Healthy"].flag();
            })) {
            if (driver == "raw_exec") {
                context.ui().warn(
                    "No node has the exec driver, so the command runs without isolation."
                );
            }
            return driver;
        }
    }
    return drivers.front();
}

/// Items without -cpus reserve so little that dozens would run on each core, and leave no room for
/// other jobs.
Result<void> limit_to_cores(const Context& context, Api& api, Submission& submission) {
    if (submission.inputs.size() <= 1 || submission.limits.cpus || submission.limits.gpus) {
        return {};
    }
    const Query query{{"resources", "true"}};
    NL_TRY_OR(
        const Value nodes,
        context.on("print") ? api.get_for_display({"nodes"}, query)
                            : api.find_if_allowed({"nodes"}, query),
        "Error submitting job"
    );
    std::int64_t total = 0;
    for (const Doc node : Doc(nodes).list()) {
        const bool takes_items = node["Status"].text() == "ready" &&
                                 node["SchedulingEligibility"].text() == "eligible" &&
                                 node["NodePool"].text() == "default" &&
                                 node["Drivers"][submission.driver]["Healthy"].flag();
        if (takes_items) {
            const std::int64_t cores = node["NodeResources"]["Cpu"]["TotalCpuCores"].integer();
            submission.node_cores[node["ID"].text()] = cores;
            total += cores;
        }
    }
    if (submission.limits.max_parallel || nodes.is_null()) {
        return {};
    }
    // The servers take this number only as the mark of a default (model/runs/submitted.h).
    submission.limits.max_parallel = total > 0 ? total : std::ssize(submission.inputs);
    submission.has_default_limit = true;
    if (total > 0 && total < std::ssize(submission.inputs)) {
        print_progress(
            context,
            fmt::format(
                "Items run {} at a time, one for each core. To change that, pass -max-parallel.",
                total
            )
        );
    }
    return {};
}

void warn_of_unenforced_memory(const Context& context, Api& api, const std::string& driver) {
    constexpr std::size_t kNodesReadMax = 10;
    if (!context.flags().given("memory")) {
        return;
    }
    if (driver == "raw_exec") {
        context.ui().warn("With raw_exec, -memory is reserved but not enforced.");
        return;
    }
    const Value nodes = api.get_for_display({"nodes"});
    for (const Doc stub : Doc(nodes).list() | std::views::take(kNodesReadMax)) {
        const Value node = api.get_for_display({"node", stub["ID"].text()});
        if (Doc(node)["Attributes"]["os.cgroups.memory"].text() == "false") {
            context.ui().warn(fmt::format(
                "On node {}, -memory is reserved but not enforced, because its kernel has no "
                "memory cgroup.",
                stub["Name"].text()
            ));
        }
    }
}

std::string uploaded_file_times(
    const std::string& directory, const std::vector<ProjectEntry>& entries
) {
    std::string out;
    for (std::size_t i = 0; i < entries.size(); ++i) {
        const std::string& path = entries[i].path;
        // The time of a directory that has only results would make every upload a new one.
        const bool is_empty_directory =
            entries[i].kind == ProjectEntry::Kind::Directory &&
            (i + 1 == entries.size() || !entries[i + 1].path.starts_with(path + "/"));
        struct stat file{};
        if (!is_empty_directory &&
            ::lstat(fmt::format("{}/{}", directory, path).c_str(), &file) == 0) {
            out += drivers::file_time_line(path, drivers::modification_time(file));
        }
    }
    return out;
}

Result<void> upload_submitted_files(
    const Context& context, Api& api, const SubmittedFiles& files, Submission& submission
) {
    const agent::ImageClient client = agent::explaining_store_waits(
        image_client(api), [&context](const std::string& line) { context.error("{}", line); }
    );
    const Value::Map labels{
        {drivers::kFileTimesLabel, uploaded_file_times(files.directory, *files.upload)}
    };
    NL_TRY_OR(
        const SentImage sent,
        pack_and_send(files.directory, *files.upload, false, kSubmissionImageName, client, labels),
        "Error uploading {}",
        files.directory
    );
    print_progress(context, sent.words);
    submission.upload =
        api::ImageRef{client.namespace_, kSubmissionImageName, sent.manifest.digest}.str();
    // Even a small file takes a block on the node's disk.
    constexpr std::int64_t kBlockBytes = 4096;
    for (const ProjectEntry& entry : *files.upload) {
        submission.upload_bytes += entry.size + kBlockBytes;
    }
    return {};
}

/// If -after or -after-any is given, it replaces the dependencies of a job that is resumed.
Result<void> add_predecessors(const Context& context, Api& api, Value& job) {
    Value::List after;
    for (const auto& [flag, until] :
         {std::pair("after", "succeeded"), std::pair("after-any", "completed")}) {
        for (const std::string& typed : context.flags().list(flag)) {
            NL_TRY(const std::string id, predecessor_named(context, api, typed));
            after.emplace_back(Value::Map{
                {"Name", std::string(model::kSubmissionDependency) + id}, {"Until", until}
            });
        }
    }
    if (!after.empty()) {
        job.as_map()->insert_or_assign("After", std::move(after));
    }
    return {};
}

model::JobItems counts_for_display(Api& api, const std::string& id) {
    return for_display(decode_response<model::JobItems>(
        api.get_for_display({"job", id, "items"}, {{"summary", "true"}})
    ));
}

/// A change that the servers cannot apply to the running version starts a run that waits for it.
void announce_pause(const Context& context, Api& api, const model::JobItems& before) {
    if (before.running == 0 ||
        counts_for_display(api, before.job_id).job_version <= before.job_version) {
        return;
    }
    context.ui().warn(fmt::format(
        "The array pauses: no item starts, and its counts show none, until its {} ended.",
        before.running == 1 ? "running item has"
                            : fmt::format("{} running items have", before.running)
    ));
}

Result<int> register_submitted_job(
    const Context& context,
    Api& api,
    Value job,
    std::string directory,
    Value::Map request,
    Value::Map stamps
) {
    NL_TRY_VOID(add_predecessors(context, api, job));
    NL_TRY_VOID(move_large_inputs(job, request));
    NL_TRY(SubmittedJob submitted, submitted_job_of(std::move(job), std::move(directory)));
    request["Job"] = submitted.job;
    const model::Submission submission = model::submission_of(submitted.spec);
    const bool resumes_array = request.contains("Resume") && submission.is_array;
    const model::JobItems before =
        resumes_array ? counts_for_display(api, submitted.spec.id) : model::JobItems{};
    submitted.has_older_items = before.running > 0;
    const bool is_here = submission.runs_as_submitter;
    if (is_here) {
        warn_of_unreachable_parallelism(context, api, submitted.spec);
    }
    std::optional<StopOnInterrupt> interrupt;
    if (context.on("wait") && is_here) {
        interrupt.emplace();
    }
    const Result<Value> response = api.put({"jobs"}, {}, std::move(request));
    NL_TRY_OR(
        const model::JobRegisterResponse reply,
        decode_response<model::JobRegisterResponse>(response),
        "Error submitting job"
    );
    if (interrupt) {
        interrupt->watch(context, submitted.spec.id);
    }
    // Standard output belongs to the command, or has only the job's ID.
    if (!reply.warnings.empty()) {
        context.ui().warn(reply.warnings);
    }
    if (!stamps.empty() && stamps.size() <= model::kListedInputsMax) {
        model::ScalingEvent note{
            .message = "job submit recorded the sizes and times of the inputs"
        };
        note.meta[model::kInputStampsMeta] = std::move(stamps);
        // The job is running, and without them, -reread asks about every newer file.
        if (const auto recorded = add_submission_note(api, submitted, note); !recorded) {
            context.ui().warn(
                "Cannot record the inputs' sizes and times: " + recorded.error().message
            );
        }
    }
    announce_pause(context, api, before);
    return context.on("wait") ? wait_for_submitted_job(context, api, submitted)
                              : leave_submitted_job(context, api, submitted);
}

Result<int> submit_here(
    const Context& context,
    Api& api,
    const SubmittedFiles& files,
    const StringMap& added,
    const ItemLimits& limits
) {
    HereOptions options{
        .command = context.arguments(),
        .inputs = files.inputs,
        .columns = files.columns,
        .name = context.text("name"),
        .directory = files.directory,
        .environment = added,
        .limits = limits,
        .nodes = context.flags().list("node"),
        .waits = context.on("wait")
    };
    options.environment.merge(current_environment(context));
    NL_TRY(options.files, read_output_flags(context, files));
    NL_TRY(HereRequest here, prepare_here_job(context, api, options));
    record_input_source(files, true, here.job);
    if (!context.on("allow-background")) {
        member_object(here.job, "Meta")[model::kBackgroundFailsMeta] = "true";
    }
    warn_of_ignored_environment(context, added);
    NL_TRY_VOID(write_proof(here.proof));
    // For more, the checksums would take longer than many arrays do.
    const bool has_stamps = files.inputs.size() <= model::kListedInputsMax;
    return register_submitted_job(
        context,
        api,
        std::move(here.job),
        ".",
        std::move(here.request),
        has_stamps ? stamp_inputs(files) : Value::Map()
    );
}

/// It needs no cluster, and checks the same files as a submission.
Result<int> print_item_commands(const Context& context, const SubmittedFiles& files) {
    const std::vector<std::string>& command = context.arguments();
    const InputSyntax syntax =
        context.on("here") ? InputSyntax{.columns = files.columns} : InputSyntax::isolated();
    NL_TRY(const ItemFiles names, read_output_flags(context, files));
    for (std::size_t item = 0; item < std::max<std::size_t>(files.inputs.size(), 1); ++item) {
        const std::string input = files.inputs.empty() ? "" : files.inputs[item];
        const model::ItemFacts facts{.input = input, .columns = files.columns.size()};
        const std::string out = model::expand_template(names.out, facts);
        const std::string err = model::expand_template(names.err, facts);
        std::string line =
            files.inputs.empty() ? shell_line_of(command) : command_of_item(command, input, syntax);
        if (command.size() == 1 && !(out + err).empty()) {
            line = fmt::format("( {} )", line);
        }
        line += out.empty() ? "" : " > " + shell_word(out);
        line += err.empty() ? "" : err == out ? " 2>&1" : " 2> " + shell_word(err);
        context.ui().raw(line + "\n");
    }
    return 0;
}

Result<int> submit_new_job(Context& context, const ItemLimits& limits) {
    const Result<StringMap> environment = read_env_flags(context);
    if (!environment) {
        return context.usage_error(environment.error().message);
    }
    // It comes first, because it also explains a pattern that matches nothing yet.
    if (const auto checked = check_inputs_are_complete(context, input_source_of_flags(context));
        !checked && context.on("dry-run")) {
        context.ui().warn(checked.error().message);
    } else {
        NL_TRY_VOID(checked);
    }
    NL_TRY(const FileSelection selection, file_selection_of_flags(context));
    NL_TRY(const SubmittedFiles files, select_submitted_files(context, selection));
    warn_of_slurm_directives(context);
    NL_TRY_VOID(check_other_placeholders(context));
    if (context.on("dry-run")) {
        return print_item_commands(context, files);
    }
    NL_TRY_VOID(check_no_unread_input(context));
    NL_TRY(Api* const api, context.api());
    if (context.on("here")) {
        return submit_here(context, *api, files, *environment, limits);
    }
    NL_TRY(const std::string driver, choose_submission_driver(context, *api));
    Submission submission{
        .command = context.arguments(),
        .inputs = files.inputs,
        .collect = files.collect,
        .id = new_submission_id(context.arguments(), context.text("name")),
        .driver = driver,
        .image = context.text("image"),
        .limits = limits,
        .waits = context.on("wait"),
        .environment = *environment,
    };
    NL_TRY_VOID(limit_to_cores(context, *api, submission));
    // A file that changes during the upload then counts as changed.
    Value::Map stamps = stamp_inputs(files);
    if (files.upload) {
        NL_TRY_VOID(upload_submitted_files(context, *api, files, submission));
    }
    warn_of_ignored_environment(context, *environment);
    warn_of_unenforced_memory(context, *api, driver);
    NL_TRY(const std::string file, submission_file(submission));
    if (context.on("print")) {
        context.ui().raw(file);
        return 0;
    }
    std::string directory = strings::clean_path(context.text("to"));
    if (files.upload && !files.collect.empty() && !context.flags().given("to")) {
        directory = strings::clean_path(context.text("upload"));
    }
    NL_TRY(Value job, submission_job(context, submission, file));
    record_input_source(files, false, job);
    for (const auto& [field, value] :
         {std::pair("Namespace", api->settings().namespace_),
          std::pair("Region", api->settings().region)}) {
        if (!value.empty()) {
            job.as_map()->insert_or_assign(field, value);
        }
    }
    return register_submitted_job(
        context,
        *api,
        std::move(job),
        std::move(directory),
        {{"Submission", Value::Map{{"Source", file}, {"Format", "hcl2"}}},
         {"EnforceIndex", true},
         {"JobModifyIndex", 0}},
        std::move(stamps)
    );
}

Result<SubmittedJob> read_submitted_job(
    const Context& context, Api& api, const std::string& typed
) {
    NL_TRY(const Value entry, find_submission(context, api, typed));
    const std::string id = Doc(entry)["ID"].text_or(typed);
    NL_TRY_OR(Value found, api.get({"job", id}), "Error reading job \"{}\"", id);
    if (context.flags().given("resume")) {
        NL_TRY(found, with_listed_inputs(api, std::move(found)));
    }
    NL_TRY(
        SubmittedJob out,
        submitted_job_of(std::move(found), strings::clean_path(context.text("to")))
    );
    const model::Job& job = out.spec;
    const bool launches_children = !job.dispatched && (job.periodic || job.parameterized_job);
    if (job.type != "batch" || launches_children || !out.has_one_task()) {
        return failure(
            "Job \"{}\" is not a batch job with one task, as `job submit` creates them", id
        );
    }
    return out;
}

/// A limit that equals the default would otherwise be taken for it.
Result<void> record_explicit_limit(
    Api& api, const SubmittedJob& submitted, const ItemLimits& limits
) {
    if (!limits.max_parallel ||
        model::submission_of(submitted.spec).default_parallel != limits.max_parallel) {
        return {};
    }
    return add_submission_note(api, submitted, model::explicit_parallel_note());
}

/// Gives the job the inputs that were read again, and the directory in which they were found.
Result<void> change_inputs(
    const Context& context, Api& api, const SubmittedFiles& files, SubmittedJob& submitted
) {
    Value::Map& group = *submitted.job.as_map()->at("TaskGroups").as_list()->front().as_map();
    group["Each"] = Value::List(files.inputs.begin(), files.inputs.end());
    group["Count"] = std::ssize(files.inputs);
    record_input_source(files, model::runs_as_submitter(submitted.group()), submitted.job);
    if (!files.upload) {
        return {};
    }
    Submission sent;
    NL_TRY_VOID(upload_submitted_files(context, api, files, sent));
    Value::Map& task = *group.at("Tasks").as_list()->front().as_map();
    (*task.at("Artifacts").as_list()->front().as_map())["GetterSource"] = "image::" + sent.upload;
    const auto& disk = submitted.group().ephemeral_disk;
    if (const std::int64_t size = default_item_disk_mb(sent); disk && disk->size_mb < size) {
        change_item_limits(submitted.job, {.disk_mb = size});
    }
    if (!files.collect.empty() && !context.flags().given("to")) {
        submitted.directory = files.directory;
    }
    return {};
}

constexpr const char* kFractionNeedsHere =
    "a fraction for -cpus requires -here; other items share cores unless -cpus is given";

/// Handles a job whose items have all succeeded. Returns true if it has to run again nevertheless,
/// because a job of its -after has.
Result<bool> is_finished_job_stale(
    const Context& context, Api& api, const SubmittedJob& submitted
) {
    const std::string& id = submitted.spec.id;
    const Query summary{{"summary", "true"}};
    NL_TRY(auto items, decode_response<model::JobItems>(api.find({"job", id, "items"}, summary)));
    if (items.total == 0 || items.succeeded < items.total) {
        return false;
    }
    NL_TRY(items, read_items(api, id));
    std::int64_t ended = 0;
    for (const model::JobItem& item : items.items) {
        ended = std::max(ended, item.end_time);
    }
    NL_TRY(const std::string newer, newer_predecessor(context, api, submitted, ended));
    const std::string again = command_to_run_again(context, submitted);
    if (newer.empty()) {
        context.ui().warn(fmt::format(
            "Nothing runs, because {} has succeeded. To run all of it again: {}", id, again
        ));
        return false;
    }
    if (model::submission_of(submitted.spec).is_array) {
        return failure(
            "Nothing runs, because all items of {} have succeeded. But {} has run since, so their "
            "results may be out of date. To run all of them again: {}",
            id,
            newer,
            again
        );
    }
    print_progress(
        context, fmt::format("The command runs again, because {} has run since.", newer)
    );
    return true;
}

Result<int> resume_submitted_job(
    Context& context, Api& api, SubmittedJob submitted, const ItemLimits& limits
) {
    const model::Submission submission = model::submission_of(submitted.spec);
    if (limits.millicores && !submission.runs_as_submitter) {
        return context.usage_error(kFractionNeedsHere);
    }
    if (limits.max_failures && !(submission.is_submitted && submission.is_array)) {
        return context.usage_error("Flag -max-failures requires an array of `job submit`");
    }
    std::optional<RereadInputs> reread;
    if (context.on("reread")) {
        NL_TRY_OR(
            reread,
            reread_inputs(context, api, submitted),
            "Cannot read the inputs of job \"{}\" again",
            submitted.spec.id
        );
    } else {
        mention_changed_source(context, submitted);
    }
    if (context.on("dry-run")) {
        return print_resume_plan(context, api, submitted, reread ? &*reread : nullptr);
    }
    Value::Map request{{"Resume", true}};
    if (reread) {
        NL_TRY_VOID(announce_input_changes(context, api, submitted, *reread));
        request["KeepResults"] = true;
    }
    NL_TRY_VOID_OR(await_stopped_items(context, api, submitted), "Error reading the items");
    // The earlier results are found by the earlier inputs, so the copy keeps those.
    SubmittedJob next = submitted;
    if (reread) {
        NL_TRY_VOID(change_inputs(context, api, reread->files, next));
        submitted.directory = next.directory;
    }
    NL_TRY_OR(
        const bool has_lost_results,
        discard_lost_results(context, api, submitted),
        "Error checking the earlier results"
    );
    bool needs_new_run = reread && !reread->edited.changed.empty();
    if (needs_new_run) {
        NL_TRY_VOID_OR(discard_edited_results(api, submitted, *reread), "Error resuming the job");
    } else if (!has_lost_results && !(reread && reread->has_changes())) {
        NL_TRY(needs_new_run, is_finished_job_stale(context, api, submitted));
    }
    if (needs_new_run) {
        member_object(next.job, "Meta")[model::kRerunMeta] = std::to_string(submitted.spec.version);
    }
    if (context.on("allow-background") &&
        member_object(next.job, "Meta").erase(model::kBackgroundFailsMeta) > 0 &&
        submission.is_array) {
        request["KeepResults"] = true;
    }
    warn_of_unenforced_memory(context, api, submitted.task().driver);
    NL_TRY_VOID_OR(record_explicit_limit(api, submitted, limits), "Error setting -max-parallel");
    change_item_limits(next.job, with_rescaled_memory(limits, submitted.task()));
    next.job.as_map()->insert_or_assign("Stop", false);
    return register_submitted_job(
        context,
        api,
        std::move(next.job),
        next.directory,
        std::move(request),
        reread ? std::move(reread->edited.stamps) : Value::Map()
    );
}

/// Runs this command line again, with one more flag and without `dropped` words at its end.
Result<int> submit_with_flag(
    const Context& context, const std::string& flag, std::ptrdiff_t dropped
) {
    std::vector<std::string> words{flag};
    words.insert(words.end(), context.words().begin(), context.words().end() - dropped);
    NL_TRY(Context other, context.routed("job submit", words));
    return other.run();
}

Result<int> run_cluster_job_submit(Context& context) {
    if (const std::string problem = submit_usage_problem(context); !problem.empty()) {
        return context.usage_error(problem);
    }
    const Result<ItemLimits> limits = read_item_limits(context);
    if (!limits) {
        return context.usage_error(limits.error().message);
    }
    const std::string mode = first_given_flag(context, {"attach", "resume"});
    if (mode.empty() && limits->millicores && !context.on("here")) {
        return context.usage_error(kFractionNeedsHere);
    }
    if (mode.empty()) {
        return means_late_dry_run(context) ? submit_with_flag(context, "-dry-run", 1)
                                           : submit_new_job(context, *limits);
    }
    NL_TRY(Api* const api, context.api());
    const bool has_namespace =
        !api->settings().namespace_.empty() || context.flags().given("namespace");
    NL_TRY(SubmittedJob submitted, read_submitted_job(context, *api, context.text(mode)));
    if (const std::string& ns = submitted.spec.namespace_;
        !has_namespace && model::is_member_namespace(ns)) {
        // That flag selects the member's own connection, and no token may resume such a job.
        return submit_with_flag(context, "-namespace=" + ns, 0);
    }
    return mode == "attach" ? wait_for_submitted_job(context, *api, submitted)
                            : resume_submitted_job(context, *api, std::move(submitted), *limits);
}

/// Only the last job would count, and so hide the failure of another.
FlagSpec single_job_flag(std::string_view name, std::string_view help) {
    FlagSpec flag = text_flag(name, help);
    flag.once = true;
    return flag;
}

}  // namespace

void add_job_submit_commands(Registry& registry) {
    registry
        .add("job submit", "Run a command, once or for each of many files", run_cluster_job_submit)
        .usage("[options] [--] <command> [<argument>...]")
        .arguments(0, kManyArguments, "a command")
        .runs_a_program()
        .misuse(2)
        .help(
            "Runs a command as a batch job, and prints the job's ID. A single argument is a line "
            "for the shell. With -each, the command runs once for each input, which replaces {} or "
            "is added as the last argument. A failure is not retried without -retries, but work on "
            "a lost node runs again.\n\n"
            "With -here, it runs as you, in this directory and environment, on one core with its "
            "share of the memory. {.} is then the input without its extension, {/} without its "
            "directory, and {/.} without both. Ctrl-C stops such a job.\n\n"
            "With -wait, a single command prints its output and returns its exit code: 124 if it "
            "timed out, and 137 if it ran out of memory. An array returns 0 if every item "
            "succeeded, and otherwise 1. Both return 2 if no node can run the job, and 3 if it was "
            "stopped.\n\n"
            "An earlier job is named by its ID, by its -name, or as \"last\".\n\n"
            "While a batch queue runs at its default address, a command with no flag other than "
            "-image goes to that queue."
        )
        .example("job submit -wait \"echo hello\"")
        .example("job submit -here -wait -each 'data/*.csv' -- python fit.py {} out/{/.}.txt")
        .example(
            "job submit -wait -upload . -each 'data/*.csv' -collect 'out/*' -- python3 fit.py {}"
        )
        .example("job submit -here -dry-run -each-row runs.csv -- python fit.py {sample} {size}")
        .example("job submit -here -after fit-3fa9c2d1 -stdout report.txt -- python merge.py")
        .example("job submit -wait -memory 8G -resume fit-3fa9c2d1")
        .example("job submit -wait -reread -resume last")
        .bool_flag("wait", "Wait for the job, and download its results.")
        .bool_flag("here", "Run the command as you, in this directory and environment.")
        .text_flag(
            "each-line",
            "With -here, run the command for each line of this file, or - for standard input."
        )
        .text_flag(
            "each-row",
            "With -here, run the command for each row of this CSV or TSV file, which has a header. "
            "{NAME} and {1} are its columns."
        )
        .list_flag("each-value", "Run the command for this input. Repeat the flag for each one.")
        .text_flag("comments", "With -each-row, skip or run the rows that begin with #.")
        .bool_flag(
            "allow-background",
            "With -here, let an item succeed although processes that it left behind were killed."
        )
        .bool_flag(
            "inputs-complete", "Expand -each now, although a job of -after has not finished."
        )
        .text_flag("name", "The readable part of the job's ID. Defaults to the command's name.")
        .bool_flag(
            "dry-run",
            "Print the commands that would run, or with -resume why each input would. Nothing is "
            "uploaded or submitted."
        )
        .integer_flag(
            "max-failures", "Start no more items once this many have failed; 0 means no limit."
        )
        .list_flag("node", "With -here, run on this node, which must share the directory.")
        .text_flag(
            "stdout",
            "With -here, write each item's standard output to this file, such as 'logs/{/.}.txt'."
        )
        .text_flag("stderr", "The same for standard error. A retry appends to this file.")
        .list_flag("after", "Start only after this job has succeeded.")
        .list_flag("after-any", "Start only after this job has ended in any way.")
        .text_flag("upload", "Run the command in a copy of this directory.")
        .list_flag(
            "each",
            "Run the command for each file or directory that matches this pattern, which is "
            "relative to the uploaded directory."
        )
        .list_flag("collect", "Keep the results that match this pattern.")
        .text_flag("to", "Download the results here, instead of into the uploaded directory.")
        .text_flag(
            "cpus",
            "The number of cores for each item. With -here, it defaults to 1, and may be a "
            "fraction "
            "such as 0.1 for work that mostly waits. Without it or -here, items share cores."
        )
        .integer_flag(
            "max-parallel",
            "How many items run at once; 0 means all that fit. Without -cpus or -gpus, it defaults "
            "to one for each core."
        )
        .list_flag(
            "env",
            "A variable for the command, as NAME=VALUE or as the NAME of one of yours. Users who "
            "may read the job can see it."
        )
        .text_flag(
            "memory", "The memory limit of each item, such as 4G. Defaults to 300M without -here."
        )
        .duration_flag("time", "The time limit of each item, such as 30m.")
        .integer_flag("gpus", "The number of GPUs for each item.")
        .text_flag("disk", "The disk limit of each item. Defaults to 300M more than the upload.")
        .integer_flag("retries", "How often a failed item runs again.")
        .text_flag("image", "The container image to run it in.")
        .text_flag("driver", "The task driver, such as raw_exec to use the node's file system.")
        .bool_flag("print", "Print the job file instead of submitting it. -upload still uploads.")
        .flag(single_job_flag("attach", "Wait for this job, which was submitted earlier."))
        .flag(single_job_flag(
            "resume", "Run the items of this job that have not succeeded, with the given limits."
        ))
        .bool_flag(
            "reread",
            "With -resume, read the inputs again. New and changed ones run, and removed ones do "
            "not."
        )
        .text_flag(
            "touched",
            "With -reread, run or keep the items of large files that have a new time but the same "
            "size."
        )
        .alias("submit");
    add_batch_queue_submit_form(registry);
    add_job_shell_command(registry);
}

}  // namespace nl::cli
