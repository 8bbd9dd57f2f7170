#include "cli/output/tables.h"

#include "cli/output/verdict_view.h"
#include "cli/requests/lookup.h"

#include <algorithm>
#include <set>

namespace nl::cli {

namespace {

Value::List newest_first(const Value::List& list, std::string_view index) {
    Value::List sorted = list;
    std::ranges::stable_sort(sorted, [&](const Value& a, const Value& b) {
        return Doc(a)[index].integer() > Doc(b)[index].integer();
    });
    return sorted;
}

}  // namespace

std::string job_type(Doc job) {
    std::string type = job["Type"].text();
    if (job["Periodic"].flag() || !job["Periodic"].map().empty()) {
        type += "/periodic";
    }
    if (job["ParameterizedJob"].flag() || !job["ParameterizedJob"].map().empty()) {
        type += "/parameterized";
    }
    return type;
}

std::string job_status_word(Doc job) {
    return job["Status"].text() + (job["Stop"].flag() ? " (stopped)" : "");
}

std::string job_table(const Context& context, const Value::List& jobs, bool with_namespace) {
    std::vector<Row> rows{{"ID", "Type", "Priority", "Status", "Submit Date"}};
    if (with_namespace) {
        rows[0].insert(rows[0].begin() + 1, "Namespace");
    }
    const bool judged = has_verdicts(jobs);
    if (judged) {
        rows[0].emplace_back("Verdict");
    }
    const bool has_results = std::ranges::any_of(jobs, [](Doc job) { return !job["Result"].is_null(); });
    if (has_results) {
        rows[0].emplace_back("Result");
    }
    for (const Value& item : jobs) {
        const Doc job(item);
        Row row{job["ID"].text()};
        if (with_namespace) {
            row.push_back(job["Namespace"].text_or(job["JobSummary"]["Namespace"].text()));
        }
        row.push_back(job_type(job));
        row.push_back(job["Priority"].text());
        row.push_back(job_status_word(job));
        row.push_back(context.time(job["SubmitTime"]));
        if (judged) {
            row.push_back(job["Verdict"].text());
        }
        if (has_results) {
            row.push_back(job["Result"].text_or("-"));
        }
        rows.push_back(std::move(row));
    }
    return table(rows);
}

std::string run_deadline(const Context& context, Doc alloc, Doc job, bool verbose) {
    const std::string type = job["Type"].text();
    const std::int64_t longest =
        job_group(job, alloc["TaskGroup"].text())["MaxRunDuration"].integer();
    if (longest <= 0 || (type != "batch" && type != "sysbatch")) {
        return "";
    }
    const WallTime end{alloc["CreateTime"].integer() + longest};
    return verbose ? context.time(end) : time_distance(end, context.env().now());
}

std::string allocation_table(
    const Context& context, const Value::List& allocations, Doc job, VerboseColumns columns
) {
    if (allocations.empty()) {
        return "No allocations placed";
    }
    const IdLength length = context.id_length();
    const bool verbose = length == IdLength::Full && columns != VerboseColumns::None;
    const bool named = verbose && columns == VerboseColumns::All;
    Row title{"ID"};
    if (verbose) {
        title.emplace_back("Eval ID");
    }
    title.emplace_back("Node ID");
    if (named) {
        title.emplace_back("Node Name");
    }
    for (const char* word : {"Task Group", "Version", "Desired", "Status", "Created", "Modified"}) {
        title.emplace_back(word);
    }
    std::vector<Row> rows{std::move(title)};
    const auto deadline = [&](Doc alloc) {
        return run_deadline(context, alloc, job.is_null() ? alloc["Job"] : job, verbose);
    };
    const bool with_deadlines = std::ranges::any_of(allocations, [&](const Value& item) {
        return !deadline(item).empty();
    });
    if (with_deadlines) {
        rows.front().emplace_back("Max Run Deadline");
    }
    for (const Value& item : newest_first(allocations, "CreateIndex")) {
        const Doc alloc(item);
        const Doc version =
            alloc["JobVersion"].is_null() ? alloc["Job"]["Version"] : alloc["JobVersion"];
        Row row{short_id(alloc["ID"].text(), length)};
        if (verbose) {
            row.push_back(alloc["EvalID"].text());
        }
        row.push_back(short_id(alloc["NodeID"].text(), length));
        if (named) {
            row.push_back(alloc["NodeName"].text());
        }
        row.push_back(alloc["TaskGroup"].text());
        row.push_back(version.text());
        row.push_back(alloc["DesiredStatus"].text());
        row.push_back(alloc["ClientStatus"].text());
        for (const char* time : {"CreateTime", "ModifyTime"}) {
            row.push_back(verbose ? context.time(alloc[time]) : context.ago(alloc[time]));
        }
        if (with_deadlines) {
            row.push_back(deadline(alloc));
        }
        rows.push_back(std::move(row));
    }
    return table(rows);
}

std::string node_table(
    const Context& context, const Value::List& nodes, const NodeColumns& columns
) {
    std::vector<Column> shown{{"ID", "ID", context.id_cell()}};
    if (!columns.brief) {
        shown.push_back({"Node Pool", "NodePool"});
    }
    shown.insert(shown.end(), {{"DC", "Datacenter"}, {"Name", "Name"}, {"Class", "NodeClass"}});
    if (columns.os) {
        shown.push_back({"OS", "Attributes", [](Doc all) { return all["os.name"].text(); }});
    }
    if (context.id_length() == IdLength::Full && !columns.brief) {
        shown.insert(shown.end(), {{"Address", "Address"}, {"Version", "Version"}});
    }
    shown.push_back({"Drain", "Drain", &Doc::flag_text});
    shown.push_back({"Eligibility", "SchedulingEligibility"});
    shown.push_back({"Status", "Status"});
    const auto running = [&columns](Doc id) {
        const auto count = columns.running.find(id.text());
        return count == columns.running.end() ? "0" : count->second;
    };
    if (!columns.running.empty()) {
        shown.push_back({"Running Allocs", "ID", running});
    }
    if (has_verdicts(nodes)) {
        shown.push_back({"Verdict", "Verdict"});
    }
    return table_of(nodes, shown);
}

std::string launch_text(const Context& context, WallTime next) {
    constexpr std::int64_t kSecond = 1'000'000'000;
    const std::int64_t left = next.unix_ns / kSecond - context.env().now().unix_ns / kSecond;
    return fmt::format("{} ({} from now)", context.time(next), to_string(seconds(left)));
}

std::string placement_failures(Doc evaluation) {
    if (evaluation["Status"].text() == "blocked") {
        return "N/A - In Progress";
    }
    return evaluation["FailedTGAllocs"].map().empty() ? "false" : "true";
}

std::string evaluation_list_table(const Context& context, const Value::List& evaluations) {
    const IdLength length = context.id_length();
    std::vector<Row> rows{
        {"ID",
         "Priority",
         "Triggered By",
         "Job ID",
         "Namespace",
         "Node ID",
         "Status",
         "Placement Failures"}
    };
    for (const Value& item : evaluations) {
        const Doc eval(item);
        rows.push_back(
            {short_id(eval["ID"].text(), length),
             eval["Priority"].text(),
             eval["TriggeredBy"].text(),
             eval["JobID"].text(),
             eval["Namespace"].text(),
             short_id(eval["NodeID"].text(), length),
             eval["Status"].text(),
             placement_failures(eval)}
        );
    }
    return table(rows);
}

std::string deployment_table(const Context& context, const Value::List& deployments) {
    const IdLength length = context.id_length();
    std::vector<Row> rows{{"ID", "Job ID", "Job Version", "Status", "Description"}};
    for (const Value& item : deployments) {
        const Doc deployment(item);
        rows.push_back(
            {short_id(deployment["ID"].text(), length),
             deployment["JobID"].text(),
             deployment["JobVersion"].text(),
             deployment["Status"].text(),
             deployment["StatusDescription"].text()}
        );
    }
    return table(rows);
}

std::string deployment_pairs(const Context& context, Doc deployment) {
    return key_values({
        {"ID", short_id(deployment["ID"].text(), context.id_length())},
        {"Job ID", deployment["JobID"].text()},
        {"Job Version", deployment["JobVersion"].text()},
        {"Status", deployment["Status"].text()},
        {"Description", deployment["StatusDescription"].text()},
    });
}

std::string deployment_groups(const Context& context, Doc deployment) {
    const Value::Map& groups = deployment["TaskGroups"].map();
    bool canaries = false;
    bool auto_revert = false;
    bool deadline = false;
    for (const auto& [name, value] : groups) {
        const Doc group(value);
        canaries = canaries || group["DesiredCanaries"].integer() > 0;
        auto_revert = auto_revert || group["AutoRevert"].flag();
        deadline = deadline || group["ProgressDeadline"].integer() != 0;
    }
    Row title{"Task Group"};
    const auto add = [&](bool wanted, const char* word) {
        if (wanted) {
            title.emplace_back(word);
        }
    };
    add(auto_revert, "Auto Revert");
    add(canaries, "Promoted");
    add(true, "Desired");
    add(canaries, "Canaries");
    add(true, "Placed");
    add(true, "Healthy");
    add(true, "Unhealthy");
    add(deadline, "Progress Deadline");
    std::vector<Row> rows{std::move(title)};
    for (const auto& [name, value] : groups) {
        const Doc group(value);
        const bool has_canaries = group["DesiredCanaries"].integer() > 0;
        Row row{name};
        if (auto_revert) {
            row.push_back(group["AutoRevert"].flag_text());
        }
        if (canaries) {
            row.push_back(has_canaries ? (group["Promoted"].flag_text()) : "N/A");
        }
        row.push_back(group["DesiredTotal"].text());
        if (canaries) {
            row.push_back(group["DesiredCanaries"].integer_text());
        }
        row.push_back(group["PlacedAllocs"].text());
        row.push_back(group["HealthyAllocs"].text());
        row.push_back(group["UnhealthyAllocs"].text());
        if (deadline) {
            const std::string time = context.time(group["RequireProgressBy"]);
            row.push_back(time.empty() ? "N/A" : time);
        }
        rows.push_back(std::move(row));
    }
    return table(rows);
}

std::string metric_lines(const Context& context, Doc metric, std::string_view indent, bool scores) {
    std::string out;
    const auto bullet = [&](const std::string& text) {
        out += fmt::format("{}{}* {}", out.empty() ? "" : "\n", indent, text);
    };
    if (metric["NodesEvaluated"].integer() == 0) {
        bullet("No nodes were eligible for evaluation");
    }
    for (const auto& [datacenter, available] : metric["NodesAvailable"].map()) {
        if (Doc(available).integer() == 0) {
            bullet(fmt::format("No nodes are available in datacenter \"{}\"", datacenter));
        }
    }
    for (const auto& [name, count] : metric["ClassFiltered"].map()) {
        bullet(fmt::format("Class \"{}\": {} nodes excluded by filter", name, Doc(count).integer())
        );
    }
    for (const auto& [name, count] : metric["ConstraintFiltered"].map()) {
        const std::string text = fmt::format(
            "Constraint \"{}\": {} nodes excluded by filter", name, Doc(count).integer()
        );
        bullet(name.find("missing drivers") == std::string::npos ? text : context.ui().red(text));
    }
    if (const std::int64_t count = metric["NodesExhausted"].integer(); count > 0) {
        bullet(fmt::format("Resources exhausted on {} nodes", count));
    }
    for (const auto& [name, count] : metric["ClassExhausted"].map()) {
        bullet(fmt::format("Class \"{}\" exhausted on {} nodes", name, Doc(count).integer()));
    }
    for (const auto& [name, count] : metric["DimensionExhausted"].map()) {
        bullet(fmt::format("Dimension \"{}\" exhausted on {} nodes", name, Doc(count).integer()));
    }
    for (const Value& quota : metric["QuotaExhausted"].list()) {
        bullet(fmt::format("Quota limit hit \"{}\"", Doc(quota).text()));
    }
    const Value::List& meta = metric["ScoreMetaData"].list();
    if (!scores || meta.empty()) {
        return out;
    }
    // The names differ from job to job, and a node has only those that apply to it.
    std::vector<Row> rows{{"Node"}};
    std::set<std::string> names;
    for (const Value& item : meta) {
        for (const auto& [name, score] : Doc(item)["Scores"].map()) {
            names.insert(name);
        }
    }
    rows[0].insert(rows[0].end(), names.begin(), names.end());
    rows[0].emplace_back("final score");
    for (const Value& item : meta) {
        const Doc node(item);
        Row row{node["NodeID"].text()};
        for (const std::string& name : names) {
            row.push_back(fmt::format("{:.3g}", node["Scores"][name].number()));
        }
        row.push_back(fmt::format("{:.3g}", node["NormScore"].number()));
        rows.push_back(std::move(row));
    }
    return out + (out.empty() ? "" : "\n") + table(rows);
}

std::string failed_groups(
    const Context& context, Doc failed, std::string_view indent, std::string_view between
) {
    std::string out;
    for (const auto& [name, value] : failed.map()) {
        const Doc metric(value);
        const std::int64_t count = metric["CoalescedFailures"].integer() + 1;
        out += fmt::format(
            "{}{}Task Group \"{}\" (failed to place {}):\n{}",
            out.empty() ? "" : between,
            indent,
            name,
            plural(count, "allocation"),
            metric_lines(context, metric, std::string(indent) + "  ", false)
        );
    }
    return out;
}

std::string plural(std::int64_t count, std::string_view word) {
    return fmt::format("{} {}{}", count, word, count == 1 ? "" : "s");
}

}  // namespace nl::cli
