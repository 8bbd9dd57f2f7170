#include "base/shell_quote.h"
#include "cli/context.h"
#include "cli/everyday/target.h"
#include "cli/follow/monitor.h"
#include "cli/requests/items.h"
#include "cli/requests/lookup.h"
#include "cli/requests/submission_lookup.h"
#include "cli/runs/cancel_items.h"
#include "cli/runs/queue.h"
#include "cli/submit/read_submission.h"
#include "cli/usage/usage_errors.h"

#include <algorithm>

namespace nl::cli {

namespace {

/// A periodic or parameterized job that is stopped launches nothing more; what it launched goes on.
void tell_running_launches(const Context& context, Api& api, const std::string& job) {
    std::vector<std::string> running;
    for (const Value& launch : for_display(launches_of(api, job))) {
        if (Doc(launch)["Status"].text() != "dead") {
            running.push_back(Doc(launch)["ID"].text());
        }
    }
    constexpr std::size_t kNamedMax = 5;
    if (running.size() > kNamedMax) {
        context.ui().warn(fmt::format(
            "Its {} unfinished child jobs will still run\nTo stop them: {} job stop -children {}",
            running.size(),
            context.program(),
            job
        ));
    } else if (!running.empty()) {
        context.ui().warn(fmt::format(
            "Its child jobs are still running: {0}\nTo stop them: {1} job stop {0}",
            join(running, " "),
            context.program()
        ));
    }
}

Result<int> stop_one(Context& context, Api& api, const std::string& typed) {
    if (context.on("children")) {
        if (context.on("purge") || context.on("global") || context.on("no-shutdown-delay") ||
            context.flags().given("eval-priority")) {
            return context.usage_error(
                "-children cannot be used with -purge, -global, -no-shutdown-delay or -eval-priority"
            );
        }
        // The ID must be exact, because the parent may have been purged.
        return stop_children(context, api, typed);
    }
    NL_TRY(const FoundJob found, find_job(context, api, typed));
    if (context.flags().given("item")) {
        const std::string question =
            fmt::format("Are you sure you want to cancel items of job \"{}\"?", found.id);
        const auto code = found.by_prefix && !context.on("yes")
                              ? context.declined(question, "Cancelling job stop")
                              : std::nullopt;
        return code ? *code : cancel_named_items(context, api, found.id);
    }
    const bool multiregion = !Doc(found.stub)["Multiregion"].is_null() && !context.on("global");
    if ((found.by_prefix || multiregion) && !context.on("yes")) {
        const std::string question =
            found.by_prefix
                ? fmt::format("Are you sure you want to stop job \"{}\"?", found.id)
                : fmt::format(
                      "Are you sure you want to stop multi-region job \"{}\" in a single region?",
                      found.id
                  );
        if (const auto code = context.declined(question, "Cancelling job stop")) {
            return *code;
        }
    }
    const Query query = context.query(
        {{"purge", "purge"},
         {"global", "global"},
         {"no-shutdown-delay", "no_shutdown_delay"},
         {"eval-priority", "eval_priority"}}
    );
    NL_TRY_OR(
        const Value answer,
        api.remove({"job", found.id}, query),
        "Error deregistering job with id {} err",
        typed
    );
    if (const std::string warnings = Doc(answer)["Warnings"].text(); !warnings.empty()) {
        context.ui().warn(warnings);
    }
    // A periodic or parameterized job leaves nothing to evaluate.
    const std::string evaluation = Doc(answer)["EvalID"].text();
    if (evaluation.empty()) {
        tell_running_launches(context, api, found.id);
        return 0;
    }
    if (context.on("detach")) {
        context.line("{}", evaluation);
        return 0;
    }
    return monitor_evaluation(context, api, evaluation);
}

/// `job logs` takes an input after the job. Here, that would stop all the other items.
Result<void> refuse_inputs(Context& context, Api& api) {
    const std::vector<std::string>& words = context.arguments();
    const std::string chosen = api.settings().namespace_;
    for (auto word = words.begin(); word + 1 < words.end(); ++word) {
        // Stopping that job reports a word that names none.
        NL_TRY(Value stub, or_empty_if_rejected(find_job_entry(api, *word, true)));
        if (stub.is_null()) {
            NL_TRY(stub, or_empty_if_rejected(find_submission(context, api, *word)));
            api.use_namespace(chosen);
        }
        if (Doc(stub)["Type"].text() != "batch") {
            continue;
        }
        const std::string id = Doc(stub)["ID"].text();
        NL_TRY(
            Value job,
            api.find_if_allowed({"job", id}, {{"namespace", Doc(stub)["Namespace"].text()}})
        );
        NL_TRY(job, word + 1 == words.end() ? Value() : with_listed_inputs(api, std::move(job)));
        const std::vector<std::string> inputs = texts(Doc(job)["TaskGroups"].at(0)["Each"].list());
        for (auto later = word + 1; later != words.end() && !inputs.empty(); ++later) {
            const bool is_input = names_input(job, *later);
            const std::string input = is_input ? *later : nearest(*later, inputs);
            NL_TRY(const Value other, is_input || input.empty() ? Value() : find_job_entry(api, *later, true));
            if (!input.empty() && other.is_null()) {
                return failure(
                    "Nothing was stopped: \"{0}\" {1} an input of job \"{2}\".\n"
                    "To cancel only that item: {3} job stop -item {4} {5}\n"
                    "To stop the whole job:    {3} job stop {5}",
                    *later,
                    is_input ? "is" : "resembles",
                    id,
                    context.program(),
                    shell_word(input),
                    shell_word(id)
                );
            }
        }
    }
    return {};
}

/// `job logs` and `job scale` take a group after the job, so users expect that here too. Returns the
/// exit code if a later argument is not a job, but a service of the first one or a mistyped flag.
Result<std::optional<int>> refuse_misread_arguments(Context& context, Api& api) {
    const std::vector<std::string>& words = context.arguments();
    if (words.size() < 2) {
        return std::nullopt;
    }
    const auto entry = find_job_entry(api, words.front(), true);
    if (!entry && is_temporary(entry.error())) {
        return std::unexpected(entry.error());
    }
    Value first;
    if (entry && !entry->is_null()) {
        const Doc stub(*entry);
        NL_TRY(
            first,
            api.find_if_allowed({"job", stub["ID"].text()}, {{"namespace", stub["Namespace"].text()}})
        );
    }
    for (auto word = words.begin() + 1; word != words.end(); ++word) {
        const std::vector<JobService> services = find_services(first, *word);
        if (services.empty() && flag_name(*word).empty()) {
            continue;
        }
        NL_TRY(const Value other, find_job_entry(api, *word, true));
        if (!other.is_null()) {
            continue;
        }
        if (services.empty()) {
            return report_unknown_flag(context, *word);
        }
        return failure(
            "Nothing was stopped: \"{}\" is not a job, but a part of job \"{}\", and this command "
            "stops whole jobs.\n{}",
            *word,
            Doc(first)["ID"].text(),
            advice_to_stop_service(context, first, services.front())
        );
    }
    return std::nullopt;
}

Result<int> stop_jobs(Context& context, Api& api) {
    if (context.flags().given("item")) {
        for (const char* flag :
             {"purge", "children", "global", "no-shutdown-delay", "eval-priority"}) {
            if (context.flags().given(flag)) {
                return context.usage_error(
                    fmt::format("Flag -item cannot be combined with -{}", flag)
                );
            }
        }
        if (context.arguments().size() > 1) {
            return context.usage_error(
                "Flag -item takes one job. To cancel several items, repeat -item"
            );
        }
    }
    NL_TRY_VOID(refuse_inputs(context, api));
    NL_TRY(const std::optional<int> refusal, refuse_misread_arguments(context, api));
    if (refusal) {
        return *refusal;
    }
    const std::string chosen = api.settings().namespace_;
    int worst = 0;
    for (const std::string& typed : context.arguments()) {
        // The lookup moves the API into the job's own namespace; the next one starts afresh.
        api.use_namespace(chosen);
        worst = std::max(worst, context.exit_code(stop_one(context, api, typed)));
    }
    return worst;
}

std::vector<FlagSpec> job_stop_flags() {
    return {
        detach_flag(),
        verbose_flag(),
        bool_flag("purge", "Also delete the job from the cluster's state."),
        bool_flag("children", "Stop all waiting and running children of the job, but not the job itself."),
        list_flag(
            "item",
            "Cancel only the item of an array that has this input. The other items continue."
        ),
        bool_flag("global", "Stop a multi-region job in all regions."),
        bool_flag("no-shutdown-delay", "Do not wait for shutdown_delay."),
        bool_flag("yes", "Answer yes to every question."),
        integer_flag("eval-priority", "The priority of the evaluation."),
    };
}

}  // namespace

void add_job_stop_commands(Registry& registry) {
    registry.add("job stop", "Stop a running job", stop_jobs)
        .usage("[options] <job> [<job>...]")
        .arguments(1, kManyArguments, "at least one argument: <job>")
        .help(
            "Stops jobs and monitors the evaluation. If you give an ID prefix, it prompts for confirmation. A stopped job remains listed until it is "
            "garbage-collected or purged."
        )
        .example("job stop web")
        .example("job stop -purge -yes web")
        .example("job stop -children render")
        .example("job stop -item data/7.csv fit-3fa9c2d1")
        .flags(job_stop_flags())
        .alias("stop");
}

}  // namespace nl::cli
