#include "cli/doctor/refusals.h"

#include "agent/config/node_state_directory.h"
#include "base/strings.h"
#include "cli/requests/decode.h"
#include "install/agent_files.h"
#include "install/task_processes.h"
#include "io/files.h"

#include <algorithm>

namespace nl::cli {

Result<RegisteredJobs> jobs_that_may_start(Api& api) {
    NL_TRY(const Value stubs, api.get({"jobs"}, {{"namespace", "*"}}));
    RegisteredJobs out;
    for (const Doc stub : Doc(stubs).list()) {
        if (api::may_start_again(
                stub["ParentID"].text(),
                stub["Type"].text(),
                stub["Status"].text(),
                stub["Stop"].flag()
            )) {
            NL_TRY(
                const Value found,
                api.find({"job", stub["ID"].text()}, {{"namespace", stub["Namespace"].text()}})
            );
            if (!Doc(found).is_null()) {
                NL_TRY(model::Job job, decode_response<model::Job>(found));
                out.jobs.push_back(std::move(job));
            }
        }
    }
    // Without access control, no job names a token, and the list of tokens is an error.
    if (std::ranges::all_of(out.jobs, [](const model::Job& job) {
            return job.nomad_token_id.empty();
        })) {
        return out;
    }
    NL_TRY(const Value store, api.find_if_allowed({"operator", "store"}));
    const bool is_volume = Doc(store)["Kind"].text() == "volume";
    NL_TRY(
        const Value tokens, is_volume ? api.find_if_allowed({"acl", "tokens"}) : Result<Value>()
    );
    for (const Doc token : Doc(tokens).list()) {
        if (token["Type"].text() == "management") {
            out.store.volume = Doc(store)["Volume"].text();
            out.store.tokens.insert(token["AccessorID"].text());
        }
    }
    return out;
}

Result<api::JobNeeds> needs_on_node(const RegisteredJobs& registered, const Value& node) {
    NL_TRY(const model::Node typed, decode_response<model::Node>(node));
    api::JobNeeds out;
    for (const model::Job& job : registered.jobs) {
        out.add(job, node.is_null() ? nullptr : &typed, registered.store);
    }
    return out;
}

Result<api::JobNeeds> needs_on_this_machine(
    Api& api, const agent::Config& config, const std::string& data_dir, const Value& node
) {
    const auto jobs = jobs_that_may_start(api);
    if (jobs || jobs.error().code != ErrorCode::PermissionDenied || !config.client) {
        return jobs.and_then([&](const auto& found) { return needs_on_node(found, node); });
    }
    const std::string secret = install::read_first_line(
        agent::node_state_directory(*config.client, data_dir) + "/secret-id"
    );
    const auto reply = expect_ok(api.exchange(
        "GET", {"node", Doc(node)["ID"].text(), "needs"}, {}, "", {{"X-Nomad-Token", secret}}
    ));
    return reply ? decode<api::JobNeeds>(reply->body) : std::unexpected(jobs.error());
}

std::vector<model::NodeProblem> refusals_on_this_machine(
    const agent::Config& config, const std::string& data_dir, agent::RefusalFacts facts
) {
    if (const auto agent = install::running_agent(data_dir)) {
        const std::string text =
            io::read_file(fmt::format("/proc/{}/environ", agent->pid)).value_or("");
        for (const std::string_view entry : strings::split(text, std::string_view("\0", 1))) {
            if (const std::size_t equals = entry.find('='); equals != std::string_view::npos) {
                facts.environment.emplace(entry.substr(0, equals), entry.substr(equals + 1));
            }
        }
    }
    if (config.client) {
        facts.dropped_users =
            install::undeclared_task_users(config.client->alloc_dir.value_or(data_dir + "/alloc"));
    }
    std::vector<model::NodeProblem> out = agent::default_refusals(config, facts);
    for (model::NodeProblem& problem : out) {
        problem.message +=
            problem.fix.empty() ? "" : " To allow that, add this to the agent's configuration:";
    }
    return out;
}

}  // namespace nl::cli
