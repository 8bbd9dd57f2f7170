#include "drivers/builtin/raw_exec.h"

#include "drivers/config.h"
#include "drivers/driver_setup.h"
#include "drivers/processes/command.h"

#include <fnmatch.h>
#include <unistd.h>

#include <optional>
#include <utility>

namespace nl::drivers {
namespace {

using jobspec::RawExecConfig;

constexpr std::int64_t kRawMaxOomScoreAdj = 1000;

struct RawExecPlugin {
    bool enabled{};
    bool no_cgroups{};
    std::vector<std::string> denied_envvars;
    std::string denied_host_uids;
    std::string denied_host_gids;
    NL_FIELDS(
        RawExecPlugin,
        (1, enabled),
        (2, no_cgroups),
        (3, denied_envvars),
        (4, denied_host_uids),
        (5, denied_host_gids)
    )
};

Result<RawExecPlugin> read_raw_exec_plugin(const ValueMap& block) {
    return read_config<RawExecPlugin>("plugin \"raw_exec\"", block);
}

Result<RawExecConfig> checked_config(const ValueMap& map) {
    NL_TRY(RawExecConfig config, read_config<RawExecConfig>("driver raw_exec", map));
    if (config.oom_score_adj < 0 || config.oom_score_adj > kRawMaxOomScoreAdj) {
        return fail(
            ErrorCode::InvalidArgument,
            "config: oom_score_adj must be a number from 0 to {}",
            kRawMaxOomScoreAdj
        );
    }
    if (!config.cgroup_v2_override.empty() && !config.cgroup_v1_override.empty()) {
        return fail(
            ErrorCode::InvalidArgument,
            "config: only one of cgroups_v1_override and cgroups_v2_override may be set"
        );
    }
    return config;
}

/// The groups that the job names instead of one of the agent's. They are somebody else's: entered,
/// and left as they are.
Result<void> enter_other_groups(
    const RawExecConfig& config, const CgroupRoot& root, supervisor::SpawnSpec& spec
) {
    const auto whole = [](const std::string& below, const std::string& path) {
        return path.starts_with("/sys/fs/cgroup/") ? path
               : path.starts_with('/')             ? below + path
                                                   : below + "/" + path;
    };
    if (!config.cgroup_v2_override.empty() && root.mode == CgroupMode::V2) {
        spec.cgroup2 = whole(root.mount, config.cgroup_v2_override);
    } else if (!config.cgroup_v1_override.empty() && root.mode == CgroupMode::V1) {
        for (const auto& [controller, path] : config.cgroup_v1_override) {
            spec.cgroups.push_back(whole("/sys/fs/cgroup/" + controller, path));
        }
    } else {
        return {};
    }
    spec.borrowed_cgroups = true;
    std::vector<std::string> folders = spec.cgroups;
    if (!spec.cgroup2.empty()) {
        folders.push_back(spec.cgroup2);
    }
    for (const std::string& folder : folders) {
        if (::access(folder.c_str(), F_OK) != 0) {
            return fail(ErrorCode::NotFound, "config: cgroup {} does not exist", folder);
        }
    }
    return {};
}

}  // namespace

RawExec::RawExec(RawExecOptions options, Supervised& tasks)
    : SupervisedDriver("raw_exec", tasks), options_(std::move(options)) {}

void RawExec::fingerprint(Ticket ticket) {
    report_fingerprint(ticket, options_.enabled ? healthy() : undetected("disabled"));
}

Result<supervisor::SpawnSpec> RawExec::make_spec(const client::TaskSpec& task) const {
    if (!options_.enabled) {
        return fail(ErrorCode::FailedPrecondition, "driver raw_exec is disabled on this node");
    }
    NL_TRY(const RawExecConfig config, checked_config(task.config));
    const auto task_path = task.env.find("PATH");
    const auto host_path = options_.host_env.find("PATH");
    const std::string path = task_path != task.env.end()            ? task_path->second
                             : host_path != options_.host_env.end() ? host_path->second
                                                                    : "";
    supervisor::SpawnSpec spec;
    NL_TRY(spec.path, find_command(config.command, task.task_dir, path));
    spec.argv.push_back(spec.path);
    spec.argv.insert(spec.argv.end(), config.args.begin(), config.args.end());
    StringMap own = task.env;
    if (!task.user.empty()) {
        NL_TRY(const TaskUser user, find_user(task.user));
        add_login(user, own);
    }
    spec.env = make_env(options_.host_env, options_.denied_env, own);
    for (const auto* list : {&options_.denied_envvars, &config.denied_envvars}) {
        for (const std::string& pattern : *list) {
            std::erase_if(spec.env, [&](const std::string& one) {
                return ::fnmatch(pattern.c_str(), one.substr(0, one.find('=')).c_str(), 0) == 0;
            });
        }
    }
    spec.cwd = config.work_dir.empty() ? task.task_dir : config.work_dir;
    spec.own_cwd = config.work_dir.empty();
    if (!options_.denied_ids.uids.empty() || !options_.denied_ids.gids.empty()) {
        // Without a user it is the agent's.
        NL_TRY(
            const TaskUser user,
            find_user(task.user.empty() ? std::to_string(::geteuid()) : task.user)
        );
        NL_TRY_VOID(check_ids(options_.denied_ids, user));
    }
    NL_TRY_VOID(set_user(task.user, spec));
    set_log_files(task, spec);
    spec.oom_score_adj = config.oom_score_adj;
    NL_TRY_VOID(enter_other_groups(config, tasks().cgroups(), spec));
    spec.net_ns = task.network.net_ns;
    spec.is_kept = true;
    return spec;
}

void RawExec::start(const client::TaskSpec& task, Ticket ticket) {
    start_process(task, make_spec(task), ticket);
}

Result<std::unique_ptr<client::ExecProcess>> RawExec::exec(
    const client::TaskId& id, const client::ExecSpec& spec, client::ExecHandlers handlers
) {
    NL_TRY(supervisor::SpawnSpec program, tasks().surroundings(id));
    if (spec.command.empty()) {
        return fail(ErrorCode::InvalidArgument, "a command is required");
    }
    NL_TRY(
        program.path, find_command(spec.command.front(), program.cwd, env_value(program, "PATH"))
    );
    program.argv = spec.command;
    if (spec.tty && env_value(program, "TERM").empty()) {
        program.env.emplace_back("TERM=xterm");
    }
    return tasks().exec(id, std::move(program), spec, std::move(handlers));
}

Result<bool> supervisor_uses_cgroups(const Map<ValueMap>& plugins) {
    const auto block = plugins.find("raw_exec");
    if (block == plugins.end()) {
        return true;
    }
    NL_TRY(const RawExecPlugin plugin, read_raw_exec_plugin(block->second));
    return !plugin.no_cgroups;
}

Result<RawExecOptions> raw_exec_options(DriverSetup& setup) {
    NL_TRY(const RawExecPlugin plugin, read_raw_exec_plugin(setup.plugin("raw_exec")));
    RawExecOptions options{
        .enabled = setup.flag("driver.raw_exec.enable", "driver.raw_exec.enabled", plugin.enabled),
        .host_env = setup.options().host_env,
        .denied_env = setup.denied_env(),
        .denied_envvars = plugin.denied_envvars
    };
    NL_TRY(options.denied_ids, denied_ids(plugin.denied_host_uids, plugin.denied_host_gids));
    return options;
}

Result<void> add_raw_exec(DriverSetup& setup) {
    NL_TRY(RawExecOptions options, raw_exec_options(setup));
    setup.add(std::make_unique<RawExec>(std::move(options), setup.supervised()));
    return {};
}

}  // namespace nl::drivers
