#include "cli/context.h"
#include "cli/everyday/target.h"
#include "cli/output/page_link.h"
#include "cli/output/verdict_view.h"
#include "cli/requests/lookup.h"
#include "cli/requests/submission_lookup.h"

#include <algorithm>
#include <array>
#include <map>

namespace nl::cli {

namespace {

struct Route {
    std::string_view context;
    std::string_view command;
};

constexpr std::array<Route, 12> kRoutes{
    Route{.context = "jobs", .command = "job status"},
    Route{.context = "allocs", .command = "alloc status"},
    Route{.context = "evals", .command = "eval status"},
    Route{.context = "nodes", .command = "node status"},
    Route{.context = "deployment", .command = "deployment status"},
    Route{.context = "namespaces", .command = "namespace status"},
    Route{.context = "quotas", .command = "quota status"},
    Route{.context = "plugins", .command = "plugin status"},
    Route{.context = "volumes", .command = "volume status"},
    Route{.context = "host_volumes", .command = "volume status"},
    Route{.context = "scaling_policy", .command = "scaling policy info"},
    Route{.context = "node_pools", .command = "node pool info"},
};

std::string_view route(std::string_view context) {
    for (const Route& item : kRoutes) {
        if (item.context == context) {
            return item.command;
        }
    }
    return "";
}

// Runs another command with our general flags and its own defaults.
int run_other(Context& context, std::string_view path, const std::vector<std::string>& arguments) {
    const Command* command = context.registry().find(path);
    std::vector<std::string> words = context.general_words();
    for (const char* flag : {"verbose", "verdict", "ui"}) {
        const bool taken = std::ranges::any_of(command->flags, [&](const FlagSpec& spec) {
            return spec.name == flag;
        });
        if (taken && context.on(flag)) {
            words.push_back(fmt::format("-{}", flag));
        }
    }
    words.insert(words.end(), arguments.begin(), arguments.end());
    auto other = context.routed(path, words);
    return other ? other->run() : context.usage_error(other.error().message);
}

Result<int> run_status(Context& context) {
    if (context.arguments().empty()) {
        return run_other(context, "job status", {});
    }
    NL_TRY(const auto api, context.api());
    const std::string typed = context.argument(0);
    NL_TRY(const Value answer, search_all(*api, typed));
    std::map<std::string, std::vector<std::string>> matches;
    std::vector<std::pair<std::string, std::string>> exact;
    std::size_t count = 0;
    for (const auto& [name, ids] : Doc(answer)["Matches"].map()) {
        if (route(name).empty()) {
            continue;
        }
        for (const std::string& id : texts(Doc(ids).list())) {
            matches[name].push_back(id);
            ++count;
            if (id == typed) {
                exact.emplace_back(name, id);
            }
        }
    }
    if (exact.size() == 1) {
        return run_other(context, route(exact[0].first), {exact[0].second});
    }
    const auto has_name = [&](const std::string& id) { return is_id_of_submission(id, typed); };
    const auto jobs = matches.find("jobs");
    if (count == 0 || (count > 1 && jobs != matches.end() && std::ranges::any_of(jobs->second, has_name))) {
        NL_TRY(const Value job, find_submission(context, *api, typed));
        if (!job.is_null()) {
            return run_other(
                context, "job status", {"-namespace=" + Doc(job)["Namespace"].text(), Doc(job)["ID"].text()}
            );
        }
    }
    if (count == 0) {
        context.error("No matches returned for query: \"{}\"", typed);
        explain_service_name(context, typed);
        return printed_failure();
    }
    if (count == 1) {
        const auto& [name, ids] = *matches.begin();
        return run_other(context, route(name), {ids[0]});
    }
    std::string text;
    for (const auto& [name, ids] : matches) {
        text += fmt::format("\n\n{}:\n  {}", name, join(ids, "\n  "));
    }
    return failure("Multiple matches found for id \"{}\"{}", typed, text);
}

}  // namespace

void add_status_commands(Registry& registry) {
    registry
        .add("status", "Show the status of a job, allocation, node or other object", run_status)
        .usage("[options] [<identifier>]")
        .arguments(0, 1, "either no arguments or one: <identifier>")
        .help(
            "Shows the status of the job, allocation, node, evaluation, deployment or namespace whose ID starts with the argument. Without an argument, it lists "
            "all jobs."
        )
        .example("status")
        .example("status 5a1c")
        .flag(verbose_flag())
        .flag(verdict_flag())
        .flag(page_flag());
}

}  // namespace nl::cli
