#include "cli/context.h"
#include "cli/follow/failure.h"
#include "cli/follow/rollout_view.h"
#include "cli/output/page_link.h"
#include "cli/output/tables.h"
#include "cli/requests/lookup.h"

#include <algorithm>
#include <cmath>
#include <map>

namespace nl::cli {

namespace {

std::string health(Doc alloc) {
    const Doc status = alloc["DeploymentStatus"];
    if (status.is_null() || status["Healthy"].is_null()) {
        return "unset";
    }
    return status["Healthy"].flag() ? "healthy" : "unhealthy";
}

// What happened last, and when.
std::pair<std::string, std::string> last_event(const Context& context, Doc state) {
    const Value::List& events = state["Events"].list();
    if (events.empty()) {
        return {"", ""};
    }
    const Doc event(events.back());
    return {event["Type"].text(), context.time(event["Time"])};
}

std::string lifecycle(Doc alloc, const std::string& task) {
    const Doc group = job_group(alloc["Job"], alloc["TaskGroup"].text());
    for (const Value& item : group["Tasks"].list()) {
        if (Doc(item)["Name"].text() != task || Doc(item)["Lifecycle"].is_null()) {
            continue;
        }
        const Doc rule = Doc(item)["Lifecycle"];
        return rule["Hook"].text() + (rule["Sidecar"].flag() ? " sidecar" : "");
    }
    return "main";
}

class AllocStatus {
public:
    AllocStatus(Context& context, Api& api, Doc alloc)
        : context_(context), api_(api), alloc_(alloc), verbose_(context.on("verbose")) {}

    void show() {
        const bool brief = context_.on("short");
        context_.ui().line(key_values(brief ? short_pairs() : pairs()));
        if (brief) {
            show_short();
        } else {
            show_addresses();
            show_private_network();
            show_checks();
            show_tasks();
        }
        if (verbose_) {
            context_.ui().section("Placement Metrics");
            context_.ui().line(metric_lines(context_, alloc_["Metrics"], "  ", true));
        }
        show_page_link(
            context_, api_, "/allocations/" + alloc_["ID"].text(), "View allocation details"
        );
    }

private:
    std::string id(Doc value) const { return short_id(value.text(), context_.id_length()); }
    std::string when(Doc time) const { return verbose_ ? context_.time(time) : context_.ago(time); }

    Pairs pairs() const {
        Pairs out{
            {"ID", alloc_["ID"].text()},
            {"Eval ID", id(alloc_["EvalID"])},
            {"Name", alloc_["Name"].text()},
            {"Node ID", id(alloc_["NodeID"])},
            {"Node Name", alloc_["NodeName"].text()},
            {"Job ID", alloc_["JobID"].text()},
            {"Job Version", alloc_["Job"]["Version"].text()},
            {"Client Status", alloc_["ClientStatus"].text()},
            {"Client Description", alloc_["ClientDescription"].text()},
            {"Desired Status", alloc_["DesiredStatus"].text()},
            {"Desired Description", alloc_["DesiredDescription"].text()},
            {"Created", when(alloc_["CreateTime"])},
            {"Modified", when(alloc_["ModifyTime"])},
        };
        add_deadline(out);
        if (const std::string deployment = alloc_["DeploymentID"].text(); !deployment.empty()) {
            out.emplace_back("Deployment ID", id(alloc_["DeploymentID"]));
            out.emplace_back("Deployment Health", health(alloc_));
            if (alloc_["DeploymentStatus"]["Canary"].flag()) {
                out.emplace_back("Canary", "true");
            }
        }
        if (const std::string files = rollout_text(alloc_["Rollout"]); !files.empty()) {
            out.emplace_back("Changed Files", files);
        }
        add_reschedule(out);
        if (verbose_) {
            const Doc metrics = alloc_["Metrics"];
            out.emplace_back("Evaluated Nodes", metrics["NodesEvaluated"].text());
            out.emplace_back("Filtered Nodes", metrics["NodesFiltered"].text());
            out.emplace_back("Exhausted Nodes", metrics["NodesExhausted"].text());
            out.emplace_back(
                "Allocation Time", to_string(Duration{metrics["AllocationTime"].integer()})
            );
            out.emplace_back("Failures", metrics["CoalescedFailures"].text());
        }
        return out;
    }

    Pairs short_pairs() const {
        Pairs out{
            {"ID", alloc_["ID"].text()},
            {"Name", alloc_["Name"].text()},
            {"Created", context_.ago(alloc_["CreateTime"])},
            {"Modified", context_.ago(alloc_["ModifyTime"])},
        };
        add_deadline(out);
        return out;
    }

    void add_deadline(Pairs& out) const {
        const std::string deadline = run_deadline(context_, alloc_, alloc_["Job"], verbose_);
        if (!deadline.empty()) {
            out.emplace_back("Max Run Deadline", deadline);
        }
    }

    void add_reschedule(Pairs& out) const {
        const auto tries =
            static_cast<std::int64_t>(alloc_["RescheduleTracker"]["Events"].list().size());
        const Doc policy = job_group(alloc_["Job"], alloc_["TaskGroup"].text())["ReschedulePolicy"];
        if (tries > 0 && !policy["Unlimited"].flag()) {
            out.emplace_back(
                "Reschedule Attempts", fmt::format("{}/{}", tries, policy["Attempts"].integer())
            );
        }
        if (const std::string next = alloc_["NextAllocation"].text(); !next.empty()) {
            out.emplace_back("Replacement Alloc ID", id(alloc_["NextAllocation"]));
        }
        const std::string followup = alloc_["FollowupEvalID"].text();
        if (followup.empty() || !alloc_["NextAllocation"].text().empty()) {
            return;
        }
        const Value eval = api_.get_for_display({"evaluation", followup});
        if (!Doc(eval)["WaitUntil"].is_null()) {
            const WallTime until = read_time(Doc(eval)["WaitUntil"]);
            if (!until.is_zero() && until > context_.env().now()) {
                out.emplace_back(
                    "Reschedule Eligibility", time_distance(until, context_.env().now())
                );
            }
        }
    }

    /// By name; what runs before the others first, then sidecars.
    std::vector<std::string> task_order() const {
        std::vector<std::string> names;
        for (const auto& [name, state] : alloc_["TaskStates"].map()) {
            names.push_back(name);
        }
        const auto rank = [&](const std::string& name) {
            const std::string role = lifecycle(alloc_, name);
            return role == "main" ? 2 : role.ends_with(" sidecar") ? 1 : 0;
        };
        std::ranges::stable_sort(names, {}, rank);
        return names;
    }

    void show_short() const {
        std::vector<Row> rows{{"Name", "State", "Last Event", "Time", "Lifecycle"}};
        for (const std::string& name : task_order()) {
            const Doc state = alloc_["TaskStates"][name];
            const auto [event, time] = last_event(context_, state);
            rows.push_back({name, state["State"].text(), event, time, lifecycle(alloc_, name)});
        }
        context_.ui().section("Tasks");
        context_.ui().line(table(rows));
    }

    void show_addresses() const {
        const Doc shared = alloc_["AllocatedResources"]["Shared"];
        const Value::List& ports = shared["Ports"].list();
        const Doc network = shared["Networks"].at(0);
        if (ports.empty()) {
            return;
        }
        std::vector<Row> rows{{"Label", "Dynamic", "Address"}};
        for (const Value& item : ports) {
            const Doc port(item);
            std::string address =
                fmt::format("{}:{}", port["HostIP"].text(), port["Value"].integer());
            if (const std::int64_t to = port["To"].integer(); to > 0) {
                address += fmt::format(" -> {}", to);
            }
            // Nomad says so of reserved ports too.
            rows.push_back({"*" + port["Label"].text(), "yes", std::move(address)});
        }
        const std::string mode = network["Mode"].text();
        context_.line("");
        context_.ui().line(
            mode.empty() ? "Allocation Addresses:"
                         : fmt::format("Allocation Addresses (mode = \"{}\"):", mode)
        );
        context_.ui().line(table(rows));
    }

    void show_private_network() const {
        const std::string address = alloc_["NetworkStatus"]["PrivateAddress"].text();
        if (address.empty()) {
            return;
        }
        context_.line("\nPrivate Address = {}", address);
        if (const Value calls = api_.get_for_display({"allocation", alloc_["ID"].text(), "rejected-calls"}); !calls.is_null()) {
            for (const std::string& call : texts(Doc(calls).list())) {
                context_.line("Rejected: {}", call);
            }
        }
    }

    void show_checks() const {
        const Value checks = api_.get_for_display({"client", "allocation", alloc_["ID"].text(), "checks"});
        if (Doc(checks).map().empty()) {
            return;
        }
        std::vector<Row> rows{{"Service", "Task", "Name", "Mode", "Status"}};
        for (const auto& [name, value] : Doc(checks).map()) {
            const Doc check(value);
            const std::string task = check["Task"].text();
            rows.push_back(
                {check["Service"].text(),
                 task.empty() ? "(group)" : task,
                 check["Check"].text(),
                 check["Mode"].text(),
                 check["Status"].text()}
            );
        }
        std::sort(rows.begin() + 1, rows.end());
        context_.line("");
        context_.line("Nomad Service Checks:");
        context_.ui().line(table(rows));
    }

    void show_tasks() {
        // Use is only known while the node answers; without it the plain limits are shown. What has
        // ended may be forgotten there, and nobody misses its use.
        Value stats;
        auto answer = api_.probe({"client", "allocation", alloc_["ID"].text(), "stats"});
        if (answer) {
            stats = std::move(*answer);
        } else if (alloc_["ClientStatus"].text() == "running") {
            context_.line("");
            context_.error("Couldn't retrieve stats: {}", answer.error().message);
        }
        for (const std::string& name : task_order()) {
            const Doc state = alloc_["TaskStates"][name];
            const std::string role = lifecycle(alloc_, name);
            context_.line("");
            context_.line(
                "{}",
                context_.ui().bold(fmt::format(
                    "Task \"{}\"{} is \"{}\"",
                    name,
                    role == "main" ? "" : fmt::format(" ({})", role),
                    state["State"].text()
                ))
            );
            const Doc usage = Doc(stats)["Tasks"][name]["ResourceUsage"];
            show_resources(name, usage);
            if (context_.on("stats") && !usage.is_null()) {
                show_measured("Memory Stats", usage["MemoryStats"]);
                show_measured("CPU Stats", usage["CpuStats"]);
            }
            show_volumes(name);
            show_events(state);
        }
    }

    /// What the driver measures, a column for each figure that is known by name.
    void show_measured(const char* title, Doc stats) const {
        std::vector<std::string> measured = texts(stats["Measured"].list());
        std::ranges::sort(measured);
        Row names;
        Row figures;
        for (const std::string& name : measured) {
            std::string key = name;
            std::erase(key, ' ');
            const Doc figure = stats[key];
            if (name == "Total Ticks" || figure.is_null()) {
                continue;
            }
            const bool share = name == "Percent" || name == "System Mode" || name == "User Mode";
            names.push_back(name);
            figures.push_back(
                share                           ? fmt::format("{:.2f}%", figure.number())
                : name.starts_with("Throttled") ? figure.integer_text()
                                                : size_text(figure.integer())
            );
        }
        if (!names.empty()) {
            context_.line("");
            context_.line("{}", title);
            context_.ui().line(table({names, figures}));
        }
    }

    static std::string size_text(std::int64_t bytes) {
        return binary_size(static_cast<std::uint64_t>(std::max<std::int64_t>(bytes, 0)));
    }

    /// "label: address:port" of every port of the task's own networks.
    static std::vector<std::string> addresses(Doc resources) {
        std::vector<std::string> out;
        for (const Value& network : resources["Networks"].list()) {
            for (const char* kind : {"DynamicPorts", "ReservedPorts"}) {
                for (const Value& port : Doc(network)[kind].list()) {
                    out.push_back(fmt::format(
                        "{}: {}:{}",
                        Doc(port)["Label"].text(),
                        Doc(network)["IP"].text(),
                        Doc(port)["Value"].integer()
                    ));
                }
            }
        }
        return out;
    }

    void show_resources(const std::string& task, Doc usage) const {
        const Doc resources = alloc_["TaskResources"][task];
        if (resources.is_null()) {
            return;
        }
        constexpr std::int64_t kMiB = 1024 * 1024;
        const std::int64_t limit = resources["MemoryMB"].integer();
        const std::int64_t most = resources["MemoryMaxMB"].integer();
        std::string cpu = resources["CPU"].integer_text();
        std::string memory = size_text(limit * kMiB);
        if (!usage.is_null()) {
            cpu =
                fmt::format("{:.0f}/{}", std::floor(usage["CpuStats"]["TotalTicks"].number()), cpu);
            const Doc used = usage["MemoryStats"];
            const std::vector<std::string> measured = texts(used["Measured"].list());
            const bool resident =
                used["RSS"].integer() != 0 || std::ranges::find(measured, "RSS") != measured.end();
            memory =
                fmt::format("{}/{}", size_text(used[resident ? "RSS" : "Usage"].integer()), memory);
        }
        const std::int64_t cores = resources["Cores"].integer();
        const std::vector<std::string> places = addresses(resources);
        const auto place = [&](std::size_t i) { return i < places.size() ? places[i] : ""; };
        std::vector<Row> rows{
            {cores > 0 ? fmt::format("CPU ({} cores)", cores) : "CPU", "Memory", "Disk", "Addresses"
            },
            {cpu + " MHz",
             memory,
             size_text(alloc_["Resources"]["DiskMB"].integer() * kMiB),
             place(0)}
        };
        const bool bursts = most != 0 && most != limit;
        if (bursts || places.size() > 1) {
            rows.push_back({"", bursts ? "Max: " + size_text(most * kMiB) : "", "", place(1)});
        }
        for (std::size_t i = 2; i < places.size(); ++i) {
            rows.push_back({"", "", "", places[i]});
        }
        context_.line("Task Resources:");
        context_.ui().line(table(rows, ""));
    }

    /// The group's volumes that the task mounts.
    void show_volumes(const std::string& task) const {
        const Doc group = job_group(alloc_["Job"], alloc_["TaskGroup"].text());
        std::map<std::string, std::vector<Row>> kinds;
        for (const Value& item : group["Tasks"].list()) {
            if (Doc(item)["Name"].text() != task) {
                continue;
            }
            for (const Value& mount : Doc(item)["VolumeMounts"].list()) {
                const Doc volume = group["Volumes"][Doc(mount)["Volume"].text()];
                kinds[volume["Type"].text()].push_back(
                    {volume["Name"].text(), Doc(mount)["ReadOnly"].flag_text()}
                );
            }
        }
        for (const auto& [kind, title] :
             {std::pair("host", "Host Volumes:"), std::pair("csi", "CSI Volumes:")}) {
            if (auto rows = kinds[kind]; !rows.empty()) {
                rows.insert(rows.begin(), Row{"ID", "Read Only"});
                context_.line("");
                context_.line("{}", title);
                context_.ui().line(table(rows));
            }
        }
    }

    void show_events(Doc state) const {
        const auto time_or = [&](const char* key) {
            const std::string time = context_.time(state[key]);
            return time.empty() ? std::string("N/A") : time;
        };
        context_.line("");
        context_.line("Task Events:");
        Pairs facts{
            {"Started At", time_or("StartedAt")},
            {"Finished At", time_or("FinishedAt")},
            {"Total Restarts", state["Restarts"].integer_text()},
            {"Last Restart", time_or("LastRestart")},
        };
        if (const std::int64_t peak = state["PeakMemoryBytes"].integer(); peak > 0) {
            facts.emplace_back("CPU Time", short_duration(Duration{state["CPUTime"].integer()}));
            facts.emplace_back("Peak Memory", binary_size(static_cast<std::uint64_t>(peak)));
        }
        context_.ui().line(key_values(facts));
        std::vector<Row> rows{{"Time", "Type", "Description"}};
        const Value::List& events = state["Events"].list();
        for (auto event = events.rbegin(); event != events.rend(); ++event) {
            std::string text = event_text(*event);
            std::ranges::replace(text, '\n', ' ');
            rows.push_back({context_.time(Doc(*event)["Time"]), Doc(*event)["Type"].text(), text});
        }
        context_.line("");
        context_.line("Recent Events:");
        context_.ui().line(table(rows));
    }

    Context& context_;
    Api& api_;
    Doc alloc_;
    bool verbose_;
};

Result<int> show_alloc_status(Context& context, Api& api) {
    if (context.arguments().empty()) {
        if (!context.wants_object()) {
            return context.usage_error(
                "This command takes one of the following argument conditions:\n"
                " * A single <allocation>\n"
                " * No arguments, with output format specified"
            );
        }
        NL_TRY_OR(
            const Value answer, api.get_newest_first({"allocations"}), "Error querying allocations"
        );
        return context.print_object(answer, "[]AllocationListStub");
    }
    // Several matches are an answer here, and no failure.
    NL_TRY(
        const auto matches, find_all_by_id(context, api, IdNoun::Allocation, context.argument(0))
    );
    if (matches.size() > 1) {
        context.line(
            "Prefix matched multiple allocations\n\n{}", allocation_table(context, matches)
        );
        return 0;
    }
    NL_TRY_OR(
        const Value alloc,
        api.get({"allocation", Doc(matches.front())["ID"].text()}),
        "Error querying allocation"
    );
    if (context.wants_object()) {
        return context.print_object(alloc, "Allocation");
    }
    AllocStatus(context, api, alloc).show();
    return 0;
}

Result<int> run_checks(Context& context, Api& api) {
    NL_TRY(const Value alloc, find_allocation(context, api, context.argument(0)));
    NL_TRY_OR(
        const Value answer,
        api.get({"client", "allocation", Doc(alloc)["ID"].text(), "checks"}),
        "Error querying allocation checks"
    );
    if (context.wants_object()) {
        return context.print_object(answer, "{}AllocCheckStatus");
    }
    const Value::Map& checks = Doc(answer).map();
    context.line("Status of {} Nomad Service Checks\n", checks.size());
    for (const auto& [id, value] : checks) {
        const Doc check(value);
        const std::string task = check["Task"].text();
        std::string output = check["Output"].text();
        std::ranges::replace(output, '\n', ' ');
        std::vector<Row> rows{
            {"ID", "=", id},
            {"Name", "=", check["Check"].text()},
            {"Group", "=", check["Group"].text()},
            {"Task", "=", task.empty() ? "(group)" : task},
            {"Service", "=", check["Service"].text()},
            {"Status", "=", check["Status"].text()},
        };
        if (const std::int64_t code = check["StatusCode"].integer(); code > 0) {
            rows.push_back({"StatusCode", "=", fmt::format("{}", code)});
        }
        rows.push_back({"Mode", "=", check["Mode"].text()});
        rows.push_back(
            {"Timestamp", "=", context.time(WallTime{check["Timestamp"].integer() * 1'000'000'000})}
        );
        rows.push_back({"Output", "=", std::move(output)});
        context.ui().line(table(rows));
        context.line("");
    }
    return 0;
}

}  // namespace

void add_alloc_status_commands(Registry& registry) {
    registry
        .add("alloc status", "Show an allocation, its tasks and their events", show_alloc_status)
        .usage("[options] <allocation>")
        .arguments(0, 1, "one argument: <allocation>")
        .help(
            "Shows an allocation's job, node, tasks and task events. An ID prefix is enough. With -json or -t\n"
            "and no argument, it prints every allocation."
        )
        .example("alloc status 5a1c")
        .example("alloc status -json | head")
        .bool_flag("short", "Show one line per task.")
        .bool_flag("verbose", "Show full IDs and placement metrics.")
        .bool_flag("stats", "Show detailed resource usage for each task.")
        .flag(page_flag())
        .flags(object_flags())
        .alias("alloc-status");

    registry.add("alloc checks", "Show the checks of an allocation's services", run_checks)
        .argument("allocation")
        .help("Shows the latest results of an allocation's service checks.")
        .example("alloc checks 5a1c")
        .flags(object_flags())
        .flag(verbose_flag());
}

}  // namespace nl::cli
