#include "cli/requests/lookup.h"

#include "base/check.h"
#include "base/uuid.h"
#include "base/uuid_prefix.h"
#include "cli/everyday/target.h"
#include "cli/output/tables.h"
#include "cli/output/verdict_view.h"
#include "cli/requests/submission_lookup.h"

#include <algorithm>
#include <set>
#include <tuple>

namespace nl::cli {

namespace {

constexpr std::string_view kPageSize = "20";
// So many jobs of all namespaces are looked through for names of namespaces.
constexpr std::string_view kNamespaceSample = "1000";

struct NounWords {
    std::string_view asking;
    std::string_view list;
    std::string_view singular;
    std::string_view plural;
};

NounWords words(IdNoun noun) {
    switch (noun) {
        case IdNoun::Allocation:
            return {
                .asking = "querying",
                .list = "allocations",
                .singular = "allocation",
                .plural = "allocations"
            };
        case IdNoun::Node:
            return {.asking = "querying", .list = "nodes", .singular = "node", .plural = "nodes"};
        case IdNoun::Evaluation:
            return {
                .asking = "querying",
                .list = "evaluations",
                .singular = "evaluation",
                .plural = "evaluations"
            };
        case IdNoun::Deployment:
            return {
                .asking = "retrieving",
                .list = "deployments",
                .singular = "deployment",
                .plural = "deployments"
            };
    }
    NL_UNREACHABLE();
}

/// The server compares whole bytes, so an odd number of digits is cut by one.
std::string even_prefix(std::string prefix) {
    if ((prefix.size() - static_cast<std::size_t>(std::ranges::count(prefix, '-'))) % 2 == 1) {
        prefix.pop_back();
    }
    return prefix.ends_with('-') ? prefix.substr(0, prefix.size() - 1) : prefix;
}

/// Whole ids, to be copied into the next command, except where nodes are only looked at.
std::string node_matches(const Context& context, const Value::List& nodes) {
    const IdLength length =
        context.command().path == "node status" ? context.id_length() : IdLength::Full;
    return table_of(
        nodes,
        {{"ID", "ID", [length](Doc id) { return short_id(id.text(), length); }},
         {"DC", "Datacenter"},
         {"Name", "Name"},
         {"Class", "NodeClass"},
         {"Drain", "Drain", &Doc::flag_text},
         {"Eligibility", "SchedulingEligibility"},
         {"Status", "Status"}}
    );
}

Result<Value::List> nodes_named(Api& api, std::string_view name) {
    const std::string filter = "Name == " + write_json(Value(std::string(name)), JsonStyle::Compact);
    NL_TRY(const Value answer, api.find_if_allowed({"nodes"}, {{"filter", filter}}));
    Value::List nodes = Doc(answer).list();
    std::erase_if(nodes, [&](const Value& node) { return Doc(node)["Name"].text() != name; });
    return nodes;
}

std::string matches_table(const Context& context, IdNoun noun, const Value::List& list) {
    switch (noun) {
        case IdNoun::Allocation:
            return allocation_table(context, list);
        case IdNoun::Node:
            return node_matches(context, list);
        case IdNoun::Evaluation:
            return evaluation_list_table(context, list);
        case IdNoun::Deployment:
            return deployment_table(context, list);
    }
    NL_UNREACHABLE();
}

}  // namespace

Result<FoundJob> find_job(
    Context& context, Api& api, std::string_view typed, std::string_view filter
) {
    NL_TRY_VOID(context.check_one_form());
    const std::string_view kind = filter.starts_with("Periodic") ? "periodic " : "";
    Query query{{"prefix", std::string(typed)}, {"per_page", std::string(kPageSize)}};
    if (!filter.empty()) {
        query.emplace_back("filter", filter);
    }
    const auto answer = api.get({"jobs"}, query);
    if (!answer && answer.error().code == ErrorCode::PermissionDenied) {
        // A token may work with a job without seeing the list: then what was typed is the whole id.
        return FoundJob{.id = std::string(typed), .namespace_ = {}, .stub = {}, .by_prefix = false};
    }
    if (!answer) {
        return failure("Error querying job prefix \"{}\": {}", typed, answer.error().message);
    }
    const Value::List& jobs = Doc(*answer).list();
    std::vector<const Value*> exact;
    for (const Value& job : jobs) {
        if (Doc(job)["ID"].text() == typed) {
            exact.push_back(&job);
        }
    }
    const auto found = [&](const Value& stub, bool by_prefix) {
        const Doc job(stub);
        FoundJob out{
            .id = job["ID"].text(),
            .namespace_ = job["Namespace"].text_or(job["JobSummary"]["Namespace"].text()),
            .stub = stub,
            .by_prefix = by_prefix
        };
        if (!out.namespace_.empty()) {
            api.use_namespace(out.namespace_);
        }
        return out;
    };
    if (exact.size() == 1) {
        return found(*exact[0], false);
    }
    const auto has_name = [&](Doc job) { return is_id_of_submission(job["ID"].text(), typed); };
    const bool may_be_submission =
        jobs.empty() || (jobs.size() > 1 && std::ranges::any_of(jobs, has_name));
    if (filter.empty() && exact.empty() && may_be_submission) {
        NL_TRY(const Value submitted, find_submission(context, api, std::string(typed)));
        if (!submitted.is_null()) {
            return found(submitted, Doc(submitted)["ID"].text() != typed);
        }
    }
    if (jobs.empty()) {
        context.error("No {}job(s) with prefix or ID \"{}\" found", kind, typed);
        tell_other_namespaces(context, api, typed);
        explain_service_name(context, std::string(typed));
        if (!filter.empty() && !api.get_for_display({"job", typed}).is_null()) {
            context.error("Job \"{}\" exists, but this command does not apply to that kind of job", typed);
        }
        return printed_failure();
    }
    if (jobs.size() == 1 && exact.empty()) {
        return found(jobs[0], true);
    }
    return failure(
        "Prefix \"{}\" matched multiple jobs\n\n{}",
        typed,
        job_table(context, jobs, api.settings().namespace_ == "*")
    );
}

void tell_other_namespaces(const Context& context, Api& api, std::string_view typed) {
    const std::string here =
        api.settings().namespace_.empty() ? "default" : api.settings().namespace_;
    if (here == "*") {
        return;
    }
    Query query{{"namespace", "*"}, {"per_page", std::string(kNamespaceSample)}};
    if (!typed.empty()) {
        query.emplace_back("prefix", typed);
    }
    const Value answer = api.get_for_display({"jobs"}, std::move(query));
    std::set<std::string> elsewhere;
    if (!answer.is_null()) {
        for (const Value& job : Doc(answer).list()) {
            elsewhere.insert(Doc(job)["Namespace"].text_or("default"));
        }
    }
    elsewhere.erase(here);
    const auto known = api.get({"namespace", here});
    if (!known && known.error().code == ErrorCode::NotFound && here != "default") {
        context.error("There is no namespace \"{}\"", here);
    }
    if (!elsewhere.empty()) {
        context.ui().error(fmt::format(
            "Searched namespace \"{}\"; there {} in \"{}\" (use -namespace or NOMAD_NAMESPACE)",
            here,
            typed.empty() ? "are jobs" : "is such a job",
            join({elsewhere.begin(), elsewhere.end()}, "\", \"")
        ));
    }
}

Result<Value::List> launches_of(Api& api, const std::string& job) {
    const Query query{
        {"prefix", fmt::format("{}/", job)},
        {"filter", "ParentID == " + write_json(Value(job), JsonStyle::Compact)}
    };
    NL_TRY(const Value launches, api.find_if_allowed({"jobs"}, query));
    return Doc(launches).list();
}

Result<void> choose_run(const Context& context, Api& api, FoundJob& job) {
    const Doc stub(job.stub);
    if (!stub["Periodic"].flag() && !stub["ParameterizedJob"].flag()) {
        return {};
    }
    NL_TRY(const Value::List runs, launches_of(api, job.id));
    if (runs.empty()) {
        context.ui().warn(fmt::format("Job {} has not run yet", job.id));
        return {};
    }
    const Doc newest(*std::ranges::max_element(runs, {}, [](const Value& run) {
        return Doc(run)["CreateIndex"].integer();
    }));
    context.ui().warn(fmt::format(
        "The newest run of {}: {}, {}",
        job.id,
        newest["ID"].text(),
        run_result(context, api, newest)
    ));
    job.id = newest["ID"].text();
    return {};
}

Result<Value> search_all(Api& api, const std::string& typed) {
    auto answer = api.post({"search"}, {}, Value::Map{{"Prefix", typed}, {"Context", "all"}});
    if (!answer) {
        return failure("Error querying search with id: \"{}\"", answer.error().message);
    }
    return answer;
}

Result<Value::List> find_all_by_id(
    Context& context, Api& api, IdNoun noun, std::string_view typed, std::string_view trouble
) {
    const NounWords name = words(noun);
    NL_TRY_VOID(context.check_one_form());
    if (typed.size() < 2) {
        return failure("Identifier must contain at least two characters.");
    }
    // An id is unique without its namespace; the object's own is used afterwards.
    const std::string prefix = uuid_text_prefix(typed);
    Query query{{"prefix", even_prefix(prefix)}};
    if (noun != IdNoun::Node) {
        query.emplace_back(
            "namespace", api.settings().namespace_.empty() ? "*" : api.settings().namespace_
        );
    }
    const auto answer = api.get_newest_first({name.list}, query);
    const bool is_hex =
        typed.find_first_not_of("0123456789abcdefABCDEF-") == std::string_view::npos;
    if (!answer && !is_hex && answer.error().reason == ErrorReason::MalformedId) {
        // Often a job's name, and no help to hear of bytes in an UUID.
        const bool by_job = std::ranges::any_of(context.command().flags, [](const FlagSpec& spec) {
            return spec.name == "job" && spec.kind == FlagKind::Bool;
        });
        return fail(
            ErrorCode::NotFound,
            "No {}(s) with prefix or id \"{}\" found{}",
            name.singular,
            typed,
            by_job ? "; if this is a job name, add -job to use one of its allocations" : ""
        );
    }
    if (!answer) {
        return failure(
            "{} {}: {}",
            trouble.empty() ? fmt::format("Error {}", name.asking) : std::string(trouble),
            name.singular,
            answer.error().message
        );
    }
    Value::List matches;
    for (const Value& item : Doc(*answer).list()) {
        // The cut digit still counts when we choose among the answers.
        if (Doc(item)["ID"].text().starts_with(prefix)) {
            matches.push_back(item);
        }
    }
    if (matches.empty()) {
        return fail(ErrorCode::NotFound, "No {}(s) with prefix or id \"{}\" found", name.singular, typed);
    }
    if (const std::string found = Doc(matches[0])["Namespace"].text();
        matches.size() == 1 && !found.empty()) {
        api.use_namespace(found);
    }
    return matches;
}

Result<Value> find_by_id(
    Context& context, Api& api, IdNoun noun, std::string_view typed, std::string_view trouble
) {
    // A name such as "db" or "cafe" is also a valid ID prefix, and must not select another node.
    if (noun == IdNoun::Node && !Uuid::parse(typed)) {
        NL_TRY_VOID(context.check_one_form());
        NL_TRY_OR(
            Value::List named, nodes_named(api, typed), "{} node", trouble.empty() ? "Error querying" : trouble
        );
        if (named.size() > 1) {
            return failure(
                "Name \"{}\" matched multiple nodes; use an ID\n\n{}",
                typed,
                node_matches(context, named)
            );
        }
        if (named.size() == 1) {
            return std::move(named.front());
        }
    }
    NL_TRY(auto matches, find_all_by_id(context, api, noun, typed, trouble));
    if (matches.size() > 1) {
        return failure(
            "Prefix matched multiple {}\n\n{}",
            words(noun).plural,
            matches_table(context, noun, matches)
        );
    }
    return std::move(matches.front());
}

Result<Value> find_allocation(Context& context, Api& api, std::string_view typed) {
    NL_TRY(const Value stub, find_by_id(context, api, IdNoun::Allocation, typed));
    NL_TRY_OR(
        Value whole, api.get({"allocation", Doc(stub)["ID"].text()}), "Error querying allocation"
    );
    return whole;
}

Result<Value> find_named_allocation(Context& context, Api& api, const std::string& task) {
    if (!context.on("job")) {
        return find_allocation(context, api, context.argument(0));
    }
    const std::string group = context.text("group");
    NL_TRY(FoundJob found, find_job(context, api, context.argument(0)));
    NL_TRY_VOID(choose_run(context, api, found));
    NL_TRY_OR(
        const Value answer,
        api.get({"job", found.id, "allocations"}),
        "Error querying job allocations"
    );
    // A running allocation serves best; else the newest.
    const Value* best = nullptr;
    const auto rank = [&](const Value& alloc) {
        const bool has_task = group.empty() && Doc(alloc)["TaskStates"].map().contains(task);
        const bool running = Doc(alloc)["ClientStatus"].text() == "running";
        return std::tuple(has_task, running, Doc(alloc)["CreateIndex"].integer());
    };
    for (const Value& alloc : Doc(answer).list()) {
        if (!group.empty() && Doc(alloc)["TaskGroup"].text() != group) {
            continue;
        }
        if (best == nullptr || rank(*best) < rank(alloc)) {
            best = &alloc;
        }
    }
    if (best == nullptr) {
        return group.empty()
                   ? failure("No allocations found for job \"{}\"", found.id)
                   : failure(
                         "No allocations found for group \"{}\" of job \"{}\"", group, found.id
                     );
    }
    NL_TRY_OR(
        Value whole, api.get({"allocation", Doc(*best)["ID"].text()}), "Error querying allocation"
    );
    return whole;
}

Result<Value> find_node(
    Context& context, Api& api, std::string_view typed, std::string_view trouble
) {
    NL_TRY(const Value stub, find_by_id(context, api, IdNoun::Node, typed, trouble));
    NL_TRY_OR(Value whole, api.get({"node", Doc(stub)["ID"].text()}), "Error querying node info");
    return whole;
}

Result<std::string> own_node_id(Api& api) {
    NL_TRY_OR(const Value answer, api.get({"agent", "self"}), "Error querying agent info");
    std::string id = Doc(answer)["stats"]["client"]["node_id"].text();
    if (id.empty()) {
        return failure("Local node not found: the agent does not run a client");
    }
    return id;
}

Doc job_group(Doc job, std::string_view group) {
    for (const Value& item : job["TaskGroups"].list()) {
        if (Doc(item)["Name"].text() == group) {
            return item;
        }
    }
    return {};
}

Result<std::string> choose_task(Context& context, const Value& allocation, std::string_view named) {
    const Doc alloc(allocation);
    const Doc group = job_group(alloc["Job"], alloc["TaskGroup"].text());
    std::vector<std::string> names;
    for (const Value& task : group["Tasks"].list()) {
        names.push_back(Doc(task)["Name"].text());
    }
    const std::string id = short_id(alloc["ID"].text(), context.id_length());
    if (!named.empty()) {
        for (const std::string& name : names) {
            if (name == named) {
                return name;
            }
        }
        const std::string near = nearest(named, names);
        return failure(
            "Could not find task named: {} in allocation \"{}\"{}; its tasks are: {}",
            named,
            id,
            near.empty() ? "" : fmt::format(" (did you mean \"{}\"?)", near),
            join(names, ", ")
        );
    }
    if (names.size() == 1) {
        return names[0];
    }
    return failure(
        "Allocation \"{}\" is running the following tasks:\n  * {}\n\nPlease specify the task.",
        id,
        join(names, "\n  * ")
    );
}

}  // namespace nl::cli
