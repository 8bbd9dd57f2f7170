// The commands that change jobs: scancel and scontrol.

#include "base/letters.h"
#include "base/strings.h"
#include "cli/slurm/cluster_view.h"
#include "cli/slurm/slurm_commands.h"
#include "model/runs/item_sequence.h"
#include "slurm/reports.h"

#include <algorithm>
#include <csignal>
#include <set>

namespace nl::cli {
namespace {

/// A job, and those of its unfinished items that a command names.
struct SelectedItems {
    slurm::Job job{};
    std::vector<slurm::Item> items{};

    bool is_whole_job() const { return items.size() == job.items.size(); }
    Query scope() const { return {{"namespace", job.namespace_}}; }
    Value indexes() const {
        Value::List positions;
        for (const slurm::Item& item : items) {
            positions.emplace_back(item.position);
        }
        return Value::Map{{"Indexes", std::move(positions)}};
    }
};

/// Fails if the filter names another member's job by its number or its owner.
Result<std::vector<SelectedItems>> select_slurm_items(
    const Context& context, Api& api, const slurm::JobFilter& filter
) {
    const slurm::JobFilter unfinished{.jobs = filter.jobs, .states = slurm::unfinished_states()};
    NL_TRY(std::vector<slurm::Job> jobs, read_slurm_jobs(api, unfinished));
    show_own_item_running(context, jobs);
    if (!filter.jobs.empty() || !filter.users.empty()) {
        NL_TRY_VOID(add_foreign_jobs(api, filter, jobs));
    }
    const slurm::LocalClock clock = slurm_clock(context);
    std::vector<SelectedItems> out;
    for (const slurm::JobRow& row : slurm::select_rows(jobs, filter, clock, false)) {
        if (row.job->is_foreign) {
            return failure("job {} belongs to {}, so nothing was changed", row.id(), row.job->user);
        }
        if (out.empty() || out.back().job.number != row.job->number) {
            out.push_back({.job = *row.job});
        }
        out.back().items.push_back(*row.item);
    }
    return out;
}

/// Returns nil unless the item runs in a sequence that has not closed.
Uuid open_sequence_of(const slurm::Item& item) {
    const auto place = model::sequence_place(Uuid::parse(item.allocation).value_or(Uuid{}));
    return place ? place->alloc : Uuid{};
}

/// Only an item with its own allocation can get a signal or be requeued, so this waits for the
/// items' sequences to close. Items of later sequences count as started after the command.
Result<std::vector<SelectedItems>> select_settled_items(
    const Context& context, Api& api, const slurm::JobFilter& filter
) {
    constexpr Duration kPause = milliseconds(200);
    constexpr int kRoundsMax = 150;
    std::set<Uuid> awaited;
    for (int round = 0; round < kRoundsMax; ++round) {
        NL_TRY(std::vector<SelectedItems> jobs, select_slurm_items(context, api, filter));
        std::set<Uuid> open;
        for (SelectedItems& selected : jobs) {
            for (slurm::Item& item : selected.items) {
                if (const Uuid sequence = open_sequence_of(item); !sequence.is_nil()) {
                    item.state = slurm::State::Pending;
                    if (round == 0 || awaited.contains(sequence)) {
                        open.insert(sequence);
                    }
                }
            }
        }
        if (open.empty()) {
            return jobs;
        }
        awaited = std::move(open);
        context.env().sleep(kPause);
    }
    return failure("a node has not reported which items it runs, so nothing was changed");
}

/// A job that stops itself also signals this process, whose caller would take that for a failure.
void outlast_own_job(const Context& context) {
    if (context.env().variable("SLURM_JOB_ID")) {
        std::signal(SIGTERM, SIG_IGN);
    }
}

Result<void> cancel_slurm_items(Api& api, const SelectedItems& selected) {
    const std::string& id = selected.job.id;
    if (selected.is_whole_job()) {
        NL_TRY_VOID(api.remove({"job", id}, selected.scope()));
    } else {
        NL_TRY_VOID(api.put({"job", id, "items", "cancel"}, selected.scope(), selected.indexes()));
    }
    return {};
}

Result<void> signal_slurm_items(
    Api& api,
    const SelectedItems& selected,
    const slurm::Options& options,
    const std::string& signal
) {
    std::string target = options.has("batch") ? ":command" : ":steps";
    // srun is in the script's process group, and passes signals on. Other jobs have no steps.
    if (options.has("full") || !selected.job.labels.has("sbatch")) {
        target = "";
    }
    std::optional<Result<void>> out;
    for (const slurm::Item& item : selected.items) {
        if (item.state != slurm::State::Pending) {
            const Value body = Value::Map{{"Signal", signal + target}};
            // An item that has just ended must not keep the signal from the others.
            const auto sent = api.put(
                {"client", "allocation", item.allocation, "signal"}, selected.scope(), body
            );
            if (!out || *out) {
                out = sent.transform([](const Value&) {});
            }
        }
    }
    return out.value_or(failure("it is not running, or its items have ended before the signal"));
}

Result<void> pause_slurm_job(Api& api, const SelectedItems& selected, bool ends) {
    if (!selected.is_whole_job()) {
        return failure("only a whole array can be held or released");
    }
    const std::string& id = selected.job.id;
    const Value body = Value::Map{{"End", ends}};
    Result<Value> reply = api.put({"job", id, "run", "pause"}, selected.scope(), body);
    // A single command without a dependency or a hold has no run.
    if (!reply && reply.error().code == ErrorCode::NotFound) {
        reply = api.put({"job", id, "children", "pause"}, selected.scope(), body);
    }
    NL_TRY_VOID(std::move(reply));
    return {};
}

Result<void> requeue_slurm_items(const Context& context, Api& api, SelectedItems selected) {
    if (selected.job.labels.has("no-requeue") || selected.job.labels.has("srun")) {
        return failure("it was submitted with --no-requeue or by srun");
    }
    if (std::ranges::all_of(selected.items, [](const slurm::Item& item) {
            return item.state == slurm::State::Pending;
        })) {
        return failure("it is not running, or its items have ended first");
    }
    outlast_own_job(context);
    // An array's first item has the array's number, but means only itself by it.
    if (context.env().variable("SLURM_JOB_ID") == std::to_string(selected.job.number) &&
        selected.is_whole_job()) {
        std::erase_if(selected.items, [](const slurm::Item& item) { return item.position != 0; });
    }
    NL_TRY_VOID(
        api.put({"job", selected.job.id, "items", "requeue"}, selected.scope(), selected.indexes())
    );
    return {};
}

Result<int> change_slurm_jobs(
    Context& context, const std::string& action, const std::string& list
) {
    slurm::JobFilter filter;
    NL_TRY(filter.jobs, slurm::parse_job_references(list));
    NL_TRY(Api* const api, context.api());
    for (const slurm::JobReference& reference : filter.jobs) {
        const auto select = action == "requeue" ? select_settled_items : select_slurm_items;
        NL_TRY(const auto found, select(context, *api, {.jobs = {reference}}));
        if (found.empty()) {
            return failure(
                "cannot {} job {}: it has ended or does not exist", action, reference.number
            );
        }
        NL_TRY_VOID_OR(
            action == "requeue" ? requeue_slurm_items(context, *api, found[0])
                                : pause_slurm_job(*api, found[0], action == "release"),
            "cannot {} job {}",
            action,
            reference.number
        );
    }
    return 0;
}

Result<int> show_slurm_jobs(Context& context, const std::string& list, bool is_one_line) {
    const slurm::LocalClock clock = slurm_clock(context);
    slurm::JobFilter filter;
    if (list.empty()) {
        filter.since = clock.now - slurm::kMinJobAge;
    } else {
        NL_TRY(filter.jobs, slurm::parse_job_references(list));
    }
    NL_TRY(Api* const api, context.api());
    NL_TRY(std::vector<slurm::Job> jobs, read_slurm_jobs(*api, filter));
    show_own_item_running(context, jobs);
    NL_TRY_VOID(add_queue_reasons(*api, jobs));
    const std::vector<slurm::JobRow> rows = slurm::select_rows(jobs, filter, clock, true);
    if (rows.empty() && !list.empty()) {
        return failure("Invalid job id specified");
    }
    for (const slurm::JobRow& row : rows) {
        context.ui().raw(slurm::show_job(row, is_one_line));
    }
    return 0;
}

Result<int> show_slurm_nodes(Context& context, const std::string& list, bool is_one_line) {
    NL_TRY(const std::vector<std::string> names, slurm::expand_host_list(list));
    NL_TRY(Api* const api, context.api());
    NL_TRY(slurm::Cluster cluster, read_slurm_cluster_in_use(*api));
    for (const std::string& name : names) {
        if (std::ranges::count(cluster.nodes, name, &slurm::Node::name) == 0) {
            return failure("Node {} not found", name);
        }
    }
    std::ranges::sort(cluster.nodes, {}, &slurm::Node::name);
    for (const slurm::Node& node : cluster.nodes) {
        if (names.empty() || std::ranges::count(names, node.name) > 0) {
            context.ui().raw(slurm::show_node(node, slurm_clock(context), is_one_line));
        }
    }
    return 0;
}

Result<int> show_host_names(const Context& context, const std::string& list) {
    const std::string hosts =
        list.empty() ? context.env().variable("SLURM_JOB_NODELIST").value_or("") : list;
    NL_TRY(const std::vector<std::string> names, slurm::expand_host_list(hosts));
    if (names.empty()) {
        return failure("outside a job, `show hostnames` needs a list of nodes");
    }
    context.ui().line(join(names, "\n"));
    return 0;
}

}  // namespace

Result<int> run_scancel(Context& context, const slurm::Options& given) {
    slurm::Options options = given;
    if (!given.arguments.empty()) {
        options.set("jobs", join(given.arguments, ","));
    }
    constexpr std::array kSelectors{
        "jobs", "user", "me", "name", "partition", "account", "qos", "state", "nodelist"
    };
    if (std::ranges::none_of(kSelectors, [&](const char* name) { return options.has(name); })) {
        return failure("name jobs by their numbers, or with an option such as --me");
    }
    NL_TRY(const slurm::JobFilter filter, slurm::read_filter(options, own_user_name()));
    if (std::ranges::any_of(filter.jobs, [](const auto& one) { return !one.step.empty(); })) {
        return failure("single steps cannot be cancelled: name the whole job");
    }
    NL_TRY_OR(
        const std::string signal, slurm::parse_signal(options.text("signal", "KILL")), "--signal"
    );
    NL_TRY(Api* const api, context.api());
    const auto select = signal == "SIGKILL" ? select_slurm_items : select_settled_items;
    NL_TRY(std::vector<SelectedItems> jobs, select(context, *api, filter));
    // Later jobs go first, so that none starts because an earlier one has ended.
    std::ranges::reverse(jobs);
    outlast_own_job(context);
    int code = 0;
    for (const SelectedItems& selected : jobs) {
        const Result<void> done = signal == "SIGKILL"
                                      ? cancel_slurm_items(*api, selected)
                                      : signal_slurm_items(*api, selected, options, signal);
        if (!done) {
            context.error("scancel: error: job {}: {}", selected.job.number, done.error().message);
            code = 1;
        } else if (options.has("verbose")) {
            context.ui().warn(fmt::format(
                "scancel: {} job {}",
                signal == "SIGKILL" ? "Terminating" : "Signalling",
                selected.job.number
            ));
        }
    }
    return code;
}

Result<int> run_scontrol(Context& context, const slurm::Options& options) {
    std::vector<std::string> words = options.arguments;
    const auto take_word = [&] {
        const std::string word = words.empty() ? "" : lower_case(words.front());
        words.erase(words.begin(), words.begin() + (words.empty() ? 0 : 1));
        return word;
    };
    const std::string action = take_word();
    if (action == "hold" || action == "release" || action == "requeue") {
        return change_slurm_jobs(context, action, join(words, ","));
    }
    if (action == "update") {
        return run_scontrol_update(context, words);
    }
    // Slurm also takes `show node=NAME`.
    if (action == "show" && !words.empty() && words.front().contains('=')) {
        const std::size_t equals = words.front().find('=');
        words.push_back(words.front().substr(equals + 1));
        words.front().resize(equals);
    }
    const std::string subject = action == "show" ? take_word() : "";
    if (subject == "job" || subject == "jobs" || subject == "jobid") {
        return show_slurm_jobs(context, join(words, ","), options.has("oneliner"));
    }
    if (subject == "node" || subject == "nodes" || subject == "nodename") {
        return show_slurm_nodes(context, join(words, ","), options.has("oneliner"));
    }
    if (subject == "hostname" || subject == "hostnames") {
        return show_host_names(context, join(words, ","));
    }
    if (subject == "config") {
        context.ui().raw(slurm::show_config());
        return 0;
    }
    return failure(
        "\"{}\" is unknown or not supported: see scontrol --help",
        strings::trim(action + " " + subject)
    );
}

}  // namespace nl::cli
