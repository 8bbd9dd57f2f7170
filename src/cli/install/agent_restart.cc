#include "cli/install/agent_restart.h"

#include "agent/agent_main.h"
#include "agent/config/features/managed_settings.h"
#include "agent/config/node_state_directory.h"
#include "agent/fatal_error.h"
#include "agent/feature_level.h"
#include "base/strings.h"
#include "cli/doctor/refusals.h"
#include "cli/install/local_server.h"
#include "cli/install/old_releases.h"
#include "cli/output/problem_view.h"
#include "cli/output/product_version.h"
#include "cli/requests/quorum.h"
#include "cli/requests/wait.h"
#include "drivers/processes/run_program.h"
#include "install/agent_files.h"
#include "install/first_config.h"
#include "install/previous_program.h"
#include "io/files.h"
#include "model/oldest_release.h"

#include <fmt/ranges.h>

#include <algorithm>
#include <charconv>
#include <csignal>
#include <filesystem>
#include <utility>

namespace nl::cli {
namespace {

/// OpenRC does not wait for a service to be ready.
constexpr Duration kAgentReadyTimeout = seconds(60);
constexpr Duration kAgentReadyPoll = milliseconds(100);
/// One process must stay healthy for this long, which a crash loop does not.
constexpr Duration kAgentStableTime = seconds(5);
constexpr Duration kAgentHealthPoll = milliseconds(500);
/// The last release whose defaults allow more than this program's.
constexpr const char* kLastOpenRelease = "0.7.0";
constexpr std::int64_t kLastOpenLevel = 14;
constexpr Duration kJobsReadableTimeout = seconds(15);
constexpr Duration kLevelQueryTimeout = seconds(30);

std::int64_t feature_level_of(const std::string& program) {
    const auto result =
        drivers::run_program({program, "install", "-print-feature-level"}, kLevelQueryTimeout);
    std::int64_t level = 0;
    if (result && result->exit_code == 0) {
        const std::string_view text = strings::trim(result->output);
        std::from_chars(text.data(), text.data() + text.size(), level);
    }
    return level;
}

}  // namespace

AgentRestart::AgentRestart(
    const Context& context,
    const install::Machine& machine,
    const install::SystemService& service,
    const agent::Config& config
)
    : context_(&context),
      machine_(&machine),
      service_(&service),
      config_(&config),
      data_dir_(config.data_dir.value_or(machine.at(install::kInstalledData))) {
    before_ = service.has_manager() ? health() : Health::Stopped;
}

Result<std::unique_ptr<Api>> AgentRestart::connect() const {
    const auto agent = install::running_agent(data_dir_);
    if (!agent) {
        return failure("the agent is not running");
    }
    return connect_to_server(context_->env(), *config_, agent->http_address);
}

AgentRestart::Health AgentRestart::health() const {
    if (!install::running_agent(data_dir_)) {
        return Health::Stopped;
    }
    const auto api = connect();
    return api && expect_ok((*api)->exchange("GET", {"agent", "health"}, {}, "")) ? Health::Healthy
                                                                                  : Health::Running;
}

bool AgentRestart::runs_other_program() const {
    const auto agent = install::running_agent(data_dir_);
    std::error_code error;
    return agent &&
           !std::filesystem::equivalent(
               fmt::format("/proc/{}/exe", agent->pid), machine_->program(), error
           ) &&
           !error;
}

bool AgentRestart::runs_older_config() const {
    namespace fs = std::filesystem;
    const auto agent = install::running_agent(data_dir_);
    std::error_code error;
    const fs::path directory = machine_->at(install::kConfigDirectory);
    const auto is_newer = [&](const fs::path& path) {
        return agent && fs::last_write_time(path, error) > agent->started;
    };
    // Only the directory's time shows that a file was deleted, or was copied with its own time.
    return is_newer(directory) ||
           std::ranges::any_of(fs::directory_iterator(directory, error), [&](const fs::path& file) {
               const fs::path kind = file.extension();
               return (kind == ".hcl" || kind == ".json" || kind == ".env") && is_newer(file);
           });
}

Result<void> AgentRestart::check_quorum() const {
    const auto api = connect();
    if (context_->on("force") || !install::is_server(*config_) || !api) {
        return {};
    }
    // Without a leader there is no quorum to lose, and a new program may be the repair.
    const auto servers = servers_by_leader(**api);
    if (!servers) {
        if (for_display(query_quorum(**api)).voters > 1) {
            context_->ui().warn("Did not check the quorum: " + servers.error().message + ".");
        }
        return {};
    }
    const std::string self = install::read_first_line(data_dir_ + "/server/id");
    std::size_t voters = 0;
    std::size_t remaining = 0;
    bool votes = false;
    std::vector<std::string> down;
    for (const Value& item : *servers) {
        const Doc server(item);
        if (!server["Voter"].flag()) {
            continue;
        }
        ++voters;
        if (server["ID"].text() == self) {
            votes = true;
        } else if (server["Healthy"].flag()) {
            ++remaining;
        } else {
            down.push_back(server["Name"].text());
        }
    }
    if (!votes || voters == 1 || 2 * remaining > voters) {
        return {};
    }
    if (down.empty() && !service_->has_manager()) {
        context_->ui().warn("The cluster has two servers, so it has no quorum while one restarts.");
        return {};
    }
    return failure(
        "restarting this server would cost the cluster its quorum, because {}. Tasks would keep "
        "running, but writes and scheduling would pause. {}",
        down.empty() ? "it has only two servers"
                     : fmt::format("these servers are down: {}", fmt::join(down, ", ")),
        down.empty() ? "To accept that, add -force" : "Start them first, or add -force"
    );
}

bool AgentRestart::replaces_open_release() const {
    const auto api = connect();
    if (!api) {
        return io::exists(machine_->program()) && io::exists(data_dir_) &&
               feature_level_of(machine_->program()) <= kLastOpenLevel;
    }
    const Value node = own_node();
    const AgentBuild running =
        node.is_null() ? build_of_server(Doc((*api)->get_for_display({"agent", "self"}))["member"])
                       : build_of_node(node);
    return ::strverscmp(running.version.c_str(), kLastOpenRelease) <= 0;
}

Result<void> AgentRestart::check_defaults(bool changes_defaults, bool is_last_chance) const {
    const auto api = connect();
    const Value node = own_node();
    Result<api::JobNeeds> needs;
    if (context_->flags().given("needs")) {
        needs = base64_decode(context_->text("needs")).and_then([](const Bytes& bytes) {
            return decode<api::JobNeeds>(bytes);
        });
    } else if (api && !node.is_null()) {
        needs = needs_on_this_machine(**api, *config_, data_dir_, node);
    }
    has_read_jobs_ = api && needs;
    // A cluster that cannot answer may need the new program as its repair.
    if (!needs && (is_last_chance || context_->on("check"))) {
        context_->ui().warn(fmt::format(
            "Did not check what the registered jobs need: {}. `cluster upgrade` and `doctor` do.",
            needs.error().message
        ));
    }
    const auto refusals = refusals_on_this_machine(
        *config_,
        data_dir_,
        {.needs = needs.value_or(api::JobNeeds()),
         .problems = problems_of_node(node, Value(), Value()),
         .is_upgrade = changes_defaults}
    );
    print_problems(context_->ui(), refusals);
    if (changes_defaults && needs) {
        for (const std::string& notice : agent::upgrade_notices(*config_, *needs)) {
            context_->line("{}", notice);
        }
    }
    if (refusals.empty() || !changes_defaults || context_->on("force")) {
        return {};
    }
    return failure(
        "this program's defaults would refuse what is listed above. Add those lines to a file in "
        "{} and run this command again, or accept the refusals with -force",
        machine_->at(install::kConfigDirectory)
    );
}

Result<void> AgentRestart::check_defaults_after_start() const {
    if (has_read_jobs_ || !service_->has_manager() || !install::is_node(*config_)) {
        return {};
    }
    const WaitOptions options{.timeout = kJobsReadableTimeout, .interval = kAgentHealthPoll};
    for (Wait wait(context_->env(), nullptr, options); wait.next_round();) {
        if (health() == Health::Healthy && !own_node().is_null()) {
            return check_defaults(true, true);
        }
    }
    context_->ui().warn(
        "Did not check what the registered jobs need. Run `nomad-lite doctor` once the cluster is "
        "up."
    );
    return {};
}

Result<void> AgentRestart::check_releases() const {
    const auto api = connect();
    if (!api) {
        return {};
    }
    // An agent that cannot answer may need the new program as its repair.
    NL_TRY_VOID(check_server_releases((*api)->get_for_display({"agent", "members"})));
    return install::is_server(*config_) ? check_node_releases(**api) : Result<void>();
}

Result<void> AgentRestart::check_feature_level() const {
    const std::int64_t supported = feature_level_of(machine_->at(install::kPreviousProgram));
    if (std::cmp_less(supported, agent::lowest_feature_level())) {
        return failure(
            "the previous program does not run, or is older than {}; to return to such a release, "
            "restore a backup that it has made",
            model::kOldestRelease
        );
    }
    const auto api = connect();
    if (!install::is_server(*config_) || !api) {
        return {};
    }
    // If the level is unknown, a program that cannot read the state fails to start, and is undone.
    const auto status = (*api)->probe({"operator", "upgrade"});
    const std::int64_t used = status ? Doc(*status)["FeatureLevel"].integer() : 0;
    if (used > supported) {
        return failure(
            "the upgrade is final: the cluster uses feature level {}, and the previous program "
            "supports at most {}",
            used,
            supported
        );
    }
    return {};
}

Value AgentRestart::own_node() const {
    const auto agent = install::running_agent(data_dir_);
    if (!agent || !install::is_node(*config_)) {
        return {};
    }
    // A machine without a server has no token, but a node may read itself.
    const std::string state = agent::node_state_directory(*config_->client, data_dir_);
    Environment env = context_->env();
    env.variable = [&](const std::string& name) -> std::optional<std::string> {
        return name == "NOMAD_TOKEN" ? install::read_first_line(state + "/secret-id")
                                     : context_->env().variable(name);
    };
    const auto api = connect_to_server(env, *config_, agent->http_address);
    return api ? (*api)->get_for_display({"node", install::read_first_line(state + "/client-id")})
               : Value();
}

// The service manager's signal may make the agent drain its node and give up its vote. Agents of
// every release decide that by the first signal, so this sends one that does neither.
void AgentRestart::preempt_leaving() const {
    // The files may have changed since the agent read them.
    const auto api = connect();
    const Value self = api ? (*api)->get_for_display({"agent", "self"}) : Value();
    const Doc running = Doc(self)["config"];
    const bool on_terminate =
        config_->leave_on_terminate.value_or(false) || running["LeaveOnTerm"].flag();
    const bool on_interrupt =
        config_->leave_on_interrupt.value_or(false) || running["LeaveOnInt"].flag();
    const auto agent = install::running_agent(data_dir_);
    if (!agent || (!on_terminate && !on_interrupt) || !service_->is_running()) {
        return;
    }
    if (!on_terminate || !on_interrupt) {
        ::kill(agent->pid, on_terminate ? SIGINT : SIGTERM);
        return;
    }
    // Tasks and state survive this. The file would pass for that of the next agent.
    ::kill(agent->pid, SIGKILL);
    if (config_->managed_tls) {
        static_cast<void>(io::remove_file(agent::cluster_files(*config_).address()));
    }
}

Result<void> AgentRestart::report_tasks(
    const std::vector<install::TaskProcess>& tasks, Doc node_before
) const {
    if (const auto ended = install::allocations_with_ended_tasks(tasks); ended.empty()) {
        context_->line("Restarted the agent; its tasks kept running");
    } else {
        // Batch work ends by itself, so this alone is not a failure.
        context_->line(
            "Restarted the agent. Tasks of these allocations ended meanwhile, and `alloc status` "
            "says why: {:.8}",
            fmt::join(ended, ", ")
        );
    }
    const Value node = own_node();
    if (node_before["SchedulingEligibility"].text() == "eligible" &&
        Doc(node)["SchedulingEligibility"].text() == "ineligible") {
        return failure(
            "the node was drained while its agent restarted. To return it to service: nomad-lite "
            "node drain -disable {}",
            node_before["ID"].text()
        );
    }
    return {};
}

Result<void> AgentRestart::restart() const {
    preempt_leaving();
    NL_TRY_VOID(service_->restart());
    const WaitOptions options{.timeout = kAgentReadyTimeout, .interval = kAgentReadyPoll};
    for (Wait wait(context_->env(), nullptr, options); wait.next_round();) {
        if (!config_->managed_tls || io::exists(agent::cluster_files(*config_).address())) {
            return {};
        }
    }
    return failure("timed out waiting for it to become ready");
}

Result<void> AgentRestart::wait_until_as_before() const {
    if (before_ == Health::Stopped) {
        return {};
    }
    const Environment& env = context_->env();
    const WaitOptions options{.timeout = kAgentReadyTimeout, .interval = kAgentHealthPoll};
    int pid = 0;
    WallTime good_since;
    for (Wait wait(env, nullptr, options); wait.next_round();) {
        const int current = install::running_agent(data_dir_).value_or(install::RunningAgent{}).pid;
        if (std::exchange(pid, current) != current || health() < before_) {
            good_since = env.now();
        } else if (env.now() >= good_since + kAgentStableTime) {
            return {};
        }
    }
    return failure(
        "it did not {} within {}",
        health() == Health::Running ? "reach a leader" : "keep running",
        to_string(kAgentReadyTimeout)
    );
}

Result<void> AgentRestart::wait_until_admitted() const {
    if (!install::is_node(*config_)) {
        return {};
    }
    const WaitOptions options{.timeout = kAgentReadyTimeout, .interval = kAgentReadyPoll};
    std::string problem = "the agent does not respond";
    for (Wait wait(context_->env(), nullptr, options); wait.next_round();) {
        if (const std::string status = Doc(own_node())["Status"].text();
            status == "ready" || status == "initializing") {
            return {};
        }
        const auto api = connect();
        const auto reply = api ? (*api)->exchange("GET", {"agent", "health"}, {}, "")
                               : std::unexpected(api.error());
        const Value health = reply ? parse_json(reply->body).value_or(Value()) : Value();
        problem = Doc(health)["client"]["ok"].flag()
                      ? "they do not list it as ready"
                      : Doc(health)["client"]["message"].text_or(problem);
    }
    return failure(
        "the servers have not admitted this node within {}: {}. The agent keeps trying, and "
        "`nomad-lite doctor` checks its connections",
        to_string(kAgentReadyTimeout),
        problem
    );
}

Result<void> AgentRestart::run() const {
    const bool was_running = service_->is_running();
    const bool is_on_trial = install::has_unconfirmed_program(*machine_);
    const Value node = before_ == Health::Healthy ? own_node() : Value();
    const auto alloc_dir = config_->client ? config_->client->alloc_dir : std::nullopt;
    NL_TRY(const auto tasks, install::task_processes(alloc_dir.value_or(data_dir_ + "/alloc")));
    Result<void> started = restart();
    if (started && is_on_trial) {
        started = wait_until_as_before();
    }
    if (started && was_running) {
        return report_tasks(tasks, node);
    }
    if (started) {
        context_->line("Started the agent");
        return {};
    }
    const std::string fatal = agent::stored_fatal_error(data_dir_);
    const std::string why = fmt::format(
        "the agent did not start: {}{}. Run `{}` for details",
        started.error().message,
        fatal.empty() ? "" : " (" + fatal + ")",
        service_->log_command()
    );
    if (!is_on_trial) {
        return failure("{}", why);
    }
    NL_TRY_VOID(install::restore_program_set_aside(*machine_));
    Result<void> returned = restart();
    if (returned) {
        returned = wait_until_as_before();
    }
    return failure(
        "{}.\nReturned to the program that was installed before, {}",
        why,
        returned ? "which is running again"
                 : "but it did not start either: " + returned.error().message
    );
}

}  // namespace nl::cli
