// The driver of `job submit -here`. It decides who may run, and leaves everything that touches the
// submitter's files to the launcher (drivers/programs/launcher.h).

#include "base/strings.h"
#include "drivers/builtin/raw_exec.h"
#include "drivers/config.h"
#include "drivers/driver_setup.h"
#include "drivers/logs/logs_files.h"
#include "drivers/oci/shim.h"
#include "drivers/processes/command.h"
#include "drivers/processes/item_processes.h"
#include "drivers/programs/launcher.h"
#include "drivers/submitter/health_status.h"
#include "drivers/submitter/item_weights.h"
#include "drivers/submitter/mount_watch.h"
#include "drivers/submitter/parent_limits.h"
#include "drivers/submitter/slurm_commands.h"
#include "drivers/submitter/task_limits.h"
#include "drivers/submitter/team.h"
#include "drivers/submitter/user_task_config.h"
#include "drivers/workers.h"
#include "io/directory_identity.h"
#include "io/files.h"
#include "io/log.h"
#include "io/unique_fd.h"
#include "model/runs/item_sequence.h"
#include "model/runs/sequence_files.h"
#include "model/runs/signal_target.h"
#include "model/runs/submitter.h"
#include "model/runs/submitter_notes.h"
#include "supervisor/log_hold.h"

#include <fcntl.h>
#include <mntent.h>
#include <unistd.h>

#include <csignal>

namespace nl::drivers {
namespace {

/// Leaves room in the supervisor's frame for the cgroups' settings.
constexpr std::size_t kLaunchBytesMax = supervisor::kMaxFrameBytes - (64U << 10);
constexpr std::size_t kAccountLookupThreads = 4;

/// Lists an automounter's directory instead of the mounts that come and go below it.
std::string network_mount_points() {
    std::vector<std::string> points;
    FILE* mounts = ::setmntent("/proc/self/mounts", "re");
    if (mounts == nullptr) {
        return "";
    }
    std::array<char, BUFSIZ> buffer{};
    for (mntent mount{}; ::getmntent_r(mounts, &mount, buffer.data(), BUFSIZ) != nullptr;) {
        const std::string_view type = mount.mnt_type;
        const std::string path = std::string(mount.mnt_dir) + "/";
        const auto is_type = [&](const auto& one) { return type.starts_with(one.name); };
        const auto is_above = [&](const std::string& one) { return path.starts_with(one + "/"); };
        const bool is_share =
            type == "autofs" || std::ranges::any_of(io::kNetworkFileSystems, is_type);
        if (is_share && !is_above("/proc") && std::ranges::none_of(points, is_above)) {
            points.emplace_back(mount.mnt_dir);
        }
    }
    ::endmntent(mounts);
    return fmt::format("{}", fmt::join(points, ","));
}

class UserDriver final : public SupervisedDriver {
public:
    UserDriver(DriverSetup& setup, std::string group, bool allows_agent_user)
        : SupervisedDriver(model::kUserDriver, setup.supervised()),
          group_(std::move(group)),
          allows_agent_user_(allows_agent_user),
          state_dir_(setup.options().state_dir),
          alloc_dir_(setup.options().alloc_dir),
          dedicated_limits_(tasks().cgroups(), setup.plugin("devices")),
          item_limits_(item_cgroups(tasks().cgroups()), setup.plugin("devices")),
          weights_(item_cgroups(tasks().cgroups())),
          mounts_(group_.empty() ? nullptr : setup.options().mounts),
          health_(setup.options().health),
          slurm_commands_(setup.options().slurm_directory),
          workers_("accounts", kAccountLookupThreads) {
        if (mounts_) {
            mounts_->start(state_dir_, alloc_dir_);
        }
        tasks().add_exit_note([this](const client::TaskId& id, client::ExitResult& result) {
            result.oom_killed =
                result.oom_killed || (result.signal == SIGKILL && io::exists(oom_mark(id)));
            if (result.exit_code == launcher::kExitNotStarted) {
                result.node_fault = io::read_file(fault_mark(id)).value_or("");
            }
            result.stdout_bytes = stdout_bytes_of_attempt(id);
            const auto killed = io::read_file(killed_mark(id));
            if (killed && io::remove_file(killed_mark(id))) {
                const std::string text =
                    fmt::format("{}{}", model::kKilledLeftoversMessage, *killed);
                tasks().sink()({{}, id, client::DriverMessage{text}});
            }
        });
    }

    void close() override { workers_.stop(); }

    void fingerprint(Ticket ticket) override {
        StringMap attributes{
            {model::kTeamGroupAttribute, group_},
            {model::kAgentUidAttribute, allows_agent_user_ ? std::to_string(::geteuid()) : ""},
            {model::kUnenforcedAttribute, item_limits_.unenforced()},
            // Items that share cores are outside that cgroup, so they would escape its limit.
            {model::kItemCoresAttribute, has_parent_limit(tasks().cgroups()) ? "false" : "true"},
            {model::kProofsAttribute, "true"},
            {model::kItemRowsAttribute, "true"},
            {model::kSequencesAttribute, "true"},
            {model::kSharesAttribute, group_.empty() ? "" : network_mount_points()},
        };
        std::erase_if(attributes, [](const auto& one) { return one.second.empty(); });
        const bool is_enabled = allows_agent_user_ || !group_.empty();
        report_fingerprint(ticket, is_enabled ? healthy(attributes) : undetected("disabled"));
    }

    void start(const client::TaskSpec& task, Ticket ticket) override {
        if (model::is_member_namespace(task.namespace_)) {
            // A directory service may take many seconds to respond.
            workers_.post([this, task, ticket] { launch(task, ticket); });
        } else {
            launch(task, ticket);
        }
    }

    void scale_item_weights(std::int64_t scale) override { weights_.set_scale(scale); }

    void recover(const client::TaskHandle& handle, Ticket ticket) override {
        weights_.add(handle.id);
        SupervisedDriver::recover(handle, ticket);
    }

    void destroy(const client::TaskId& id, Ticket ticket) override {
        weights_.remove(id);
        SupervisedDriver::destroy(id, ticket);
    }

    void signal(const client::TaskId& id, int number, Ticket ticket) override {
        if (model::number_of_signal(number) != number) {
            if (const int pid = tasks().pid_of(id); pid > 0 && tasks().is_running(id)) {
                launcher::send_targeted_signal(pid, number);
            }
            tell({ticket, id, client::CallDone{}});
            return;
        }
        // SIGSTOP would stop the launcher, which could not pass it on.
        SupervisedDriver::signal(id, number == SIGSTOP ? SIGTSTP : number, ticket);
    }

    Result<std::unique_ptr<client::ExecProcess>> exec(
        const client::TaskId& id, const client::ExecSpec& request, client::ExecHandlers handlers
    ) override {
        // The task's first process is the launcher, which a member cannot change.
        NL_TRY(supervisor::SpawnSpec spec, tasks().surroundings(id));
        // Each adds only the cgroups that exist.
        dedicated_limits_.join(id, spec);
        item_limits_.join(id, spec);
        NL_TRY_VOID(check_user(spec));
        NL_TRY_VOID(set_command("enter", request.command, spec));
        if (request.command[0] == model::kAttachCommand &&
            !env_value(spec, launcher::kSession).empty()) {
            spec.argv = {spec.argv[0], request.command.size() == 1 ? "attach" : "renew"};
        }
        return tasks().exec(id, std::move(spec), request, std::move(handlers));
    }

private:
    /// Returns the path of a file about this attempt, where the submitter cannot reach it.
    std::string mark(const client::TaskId& id, std::string_view name) const {
        return fmt::format("{}/{}/.{}.{}", alloc_dir_, id.alloc, name, id.attempt);
    }
    std::string oom_mark(const client::TaskId& id) const { return mark(id, "out-of-memory"); }
    std::string killed_mark(const client::TaskId& id) const { return mark(id, "killed"); }
    std::string fault_mark(const client::TaskId& id) const { return mark(id, "node-fault"); }

    /// Returns the size of all attempts' standard output, unless rotation has deleted its start.
    std::optional<std::int64_t> logged_stdout_bytes(const client::TaskId& id) const {
        const std::string path = fmt::format("{}/{}/alloc/logs", alloc_dir_, id.alloc);
        const io::UniqueFd logs(::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
        if (!logs) {
            return std::nullopt;
        }
        std::int64_t total = 0;
        std::int64_t next = 0;
        for (const LogFile& file : log_files(logs.get(), {id.task})) {
            if (file.stream != id.task + ".stdout") {
                continue;
            }
            if (file.number != next++) {
                return std::nullopt;
            }
            total += file.size;
        }
        return total;
    }

    /// After a reboot, an attempt continues the log of the one that was interrupted.
    std::optional<std::int64_t> stdout_bytes_of_attempt(const client::TaskId& id) {
        const auto start = io::read_file(mark(id, "stdout-start"));
        const auto total = logged_stdout_bytes(id);
        return total && start ? *total - std::strtoll(start->c_str(), nullptr, 10) : total;
    }

    void launch(const client::TaskSpec& task, Ticket ticket) {
        const auto refuse = [&](Error error, bool is_node_fault) {
            error.message.insert(0, fmt::format("on node {}, ", task.node_name));
            tell({ticket, task.id, client::StartFailed{std::move(error), false, is_node_fault}});
        };
        const auto hidden_gpus = item_limits_.unassigned_gpu_files(task);
        if (!hidden_gpus) {
            refuse(hidden_gpus.error(), true);
            return;
        }
        Result<supervisor::SpawnSpec> spec = launcher_of(task, *hidden_gpus);
        if (!spec) {
            refuse(std::move(spec.error()), false);
            return;
        }
        if (const Result<void> allowed = check_user(*spec); !allowed) {
            // The submitter's own node has accepted this account before, so a refusal there means
            // that an administrator has revoked the membership.
            const bool is_revoked = !env_value(*spec, launcher::kIsOrigin).empty() &&
                                    allowed.error().code != ErrorCode::NotFound;
            refuse(allowed.error(), !is_revoked);
            return;
        }
        // This can block, which only the start of a member's task may.
        if (model::is_member_namespace(task.namespace_)) {
            if (const Result<void> sound = check_machine_for(task.id, *spec); !sound) {
                refuse(sound.error(), true);
                return;
            }
        }
        tasks().start(
            std::string(name()),
            task,
            std::move(*spec),
            ticket,
            [this, id = task.id](const std::function<void(Result<void>)>& confirm) {
                weights_.add(id);
                confirm({});
            }
        );
    }

    /// The scheduler decides which faults send an item elsewhere. So the item returns to it if the
    /// machine has one that its placement did not take into account, as after a reboot.
    Result<void> check_machine_for(const client::TaskId& id, const supervisor::SpawnSpec& spec) {
        if (health_ && !health_->passes()) {
            return fail(ErrorCode::Unavailable, "{}", model::kHealthCheckPhrase);
        }
        if (!mounts_) {
            return {};
        }
        std::string fault = mounts_->fault_of(
            env_value(spec, launcher::kDirectory), env_value(spec, launcher::kProof)
        );
        if (fault.empty()) {
            fault = mounts_->loss_since_placement(id.attempt > 1);
        }
        if (!fault.empty()) {
            return fail(ErrorCode::Unavailable, "the file system {}", fault);
        }
        return {};
    }

    Result<supervisor::SpawnSpec> launcher_of(
        const client::TaskSpec& task, const std::vector<std::string>& hidden_gpus
    ) {
        NL_TRY(UserTaskConfig config, read_config<UserTaskConfig>("driver user", task.config));
        supervisor::SpawnSpec spec;
        spec.cwd = "/";
        add_launcher_setting(spec, launcher::kNodeName, task.node_name);
        add_launcher_setting(spec, launcher::kMemberName, model::namespace_owner(task.namespace_));
        add_launcher_setting(spec, launcher::kUid, config.uid);
        add_launcher_setting(spec, launcher::kDirectory, config.directory);
        add_launcher_setting(spec, launcher::kUmask, config.umask);
        add_launcher_setting(spec, launcher::kRlimits, config.rlimits);
        add_launcher_setting(spec, launcher::kOomMark, oom_mark(task.id));
        add_launcher_setting(spec, launcher::kKilledMark, killed_mark(task.id));
        add_launcher_setting(
            spec, launcher::kGracePeriod, std::to_string(task.kill_timeout.ns / milliseconds(1).ns)
        );
        add_launcher_setting(spec, launcher::kFaultMark, fault_mark(task.id));
        add_launcher_setting(spec, launcher::kDirectoryIdentity, config.directory_identity);
        add_launcher_setting(spec, launcher::kIsOrigin, config.origin == task.node_id ? "1" : "");
        add_launcher_setting(
            spec, launcher::kSession, config.has_session ? mark(task.id, "session") : ""
        );
        NL_TRY_VOID(add_item_options(config, spec));
        if (config.has_sequence) {
            add_sequence(task, config, spec);
        }
        if (const std::int64_t start = logged_stdout_bytes(task.id).value_or(0); start > 0) {
            NL_TRY_VOID(io::write_file_atomic(mark(task.id, "stdout-start"), std::to_string(start))
            );
        }
        const SubmitterLimits& limits = task.item_weight > 0 ? item_limits_ : dedicated_limits_;
        limits.apply(task, hidden_gpus, spec);
        weights_.apply(task, spec);
        if (task.item_weight > 0) {
            copy_parent_limits(tasks().cgroups(), task.id, spec);
        }
        set_log_files(task, spec);
        spec.has_lazy_logs = true;
        NL_TRY_VOID(
            add_submitter_variables(config.environment, limits.variables(task, hidden_gpus), spec)
        );
        // The job may never call one of them, so a full disk does not keep it from starting.
        if (const auto linked = slurm_commands_.add_to_path(spec); !linked) {
            io::log_warn(
                "client", "a job may not find Slurm's commands: {}", linked.error().message
            );
        }
        config.args.insert(config.args.begin(), config.shell.begin(), config.shell.end());
        NL_TRY_VOID(set_command("launch", config.args, spec));
        return spec;
    }

    void add_sequence(
        const client::TaskSpec& task, const UserTaskConfig& config, supervisor::SpawnSpec& spec
    ) const {
        // If the file cannot be written, the launcher runs only the first item.
        const std::string path = mark(task.id, "sequence");
        const std::string text = sequence_file(config);
        const io::UniqueFd file(
            ::open(path.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, S_IRUSR | S_IWUSR)
        );
        const bool is_written =
            file && ::write(file.get(), text.data(), text.size()) == std::ssize(text);
        add_launcher_setting(spec, launcher::kSequence, is_written ? path : "/dev/null");
        add_launcher_setting(spec, launcher::kSequenceDirectory, task.logs_dir + "/../");
        // Log forwarding reads only the task's own streams, so an item with output must be the
        // last.
        const bool is_forwarded =
            io::exists(fmt::format("{}/{}/{}", alloc_dir_, task.id.alloc, supervisor::kUnsentDir));
        add_launcher_setting(
            spec,
            launcher::kPassedLog,
            is_forwarded
                ? ""
                : fmt::format("{}/{}.{}.0", task.logs_dir, task.id.task, model::kPassedLogType)
        );
        add_launcher_setting(
            spec,
            launcher::kMemoryLimit,
            std::to_string(std::max(task.memory_mb, task.memory_max_mb) << 20)
        );
    }

    /// Checks the user in `spec` against today's accounts, and adds a member's groups. It may
    /// block.
    Result<void> check_user(supervisor::SpawnSpec& spec) const {
        const std::string member = env_value(spec, launcher::kMemberName);
        const std::string uid = env_value(spec, launcher::kUid);
        if (!member.empty()) {
            NL_TRY(const auto groups, check_member(group_, member, uid));
            // This hides the groups of an earlier start.
            spec.env.insert(
                spec.env.begin(), fmt::format("{}={}", launcher::kGroups, fmt::join(groups, " "))
            );
        } else if (!allows_agent_user_) {
            return fail(ErrorCode::PermissionDenied, "raw_exec is disabled");
        } else if (uid != std::to_string(::geteuid())) {
            return fail(
                ErrorCode::PermissionDenied, "the agent has UID {} instead of {}", ::geteuid(), uid
            );
        }
        return {};
    }

    Result<void> set_command(
        const char* mode, const std::vector<std::string>& command, supervisor::SpawnSpec& spec
    ) {
        spec.argv = {"nomad-lite-shim", mode};
        spec.argv.insert(spec.argv.end(), command.begin(), command.end());
        if (command.empty() || spec.encode().size() > kLaunchBytesMax) {
            return fail(
                ErrorCode::InvalidArgument,
                "the command is empty, or exceeds {} bytes together with its environment",
                kLaunchBytesMax
            );
        }
        const std::scoped_lock lock(mutex_);
        if (shim_.empty()) {
            NL_TRY(shim_, install_shim(state_dir_ + "/user"));
        }
        spec.path = shim_;
        return {};
    }

    /// Empty without a team.
    const std::string group_;
    /// True if raw_exec would run any command as the agent's user.
    const bool allows_agent_user_;
    const std::string state_dir_;
    const std::string alloc_dir_;
    /// For tasks without and with TaskSpec::item_weight, whose cgroups have different parents.
    const SubmitterLimits dedicated_limits_;
    const SubmitterLimits item_limits_;
    ItemWeights weights_;
    /// Null without a team.
    const std::shared_ptr<MountWatch> mounts_;
    const std::shared_ptr<HealthStatus> health_;
    SlurmCommands slurm_commands_;
    std::mutex mutex_;
    std::string shim_;
    Workers workers_;
};

bool is_agent_user_denied(const DeniedIds& denied) {
    if (denied.uids.empty() && denied.gids.empty()) {
        return false;
    }
    const auto user = find_user(std::to_string(::geteuid()));
    return !user || !check_ids(denied, *user);
}

}  // namespace

Result<void> add_user_driver(DriverSetup& setup) {
    NL_TRY(std::string group, team_group(setup.plugin(model::kUserDriver)));
    NL_TRY(const RawExecOptions raw, raw_exec_options(setup));
    const bool allows_agent_user =
        raw.enabled && setup.allows("raw_exec") && !is_agent_user_denied(raw.denied_ids);
    setup.add(std::make_unique<UserDriver>(setup, std::move(group), allows_agent_user));
    return {};
}

}  // namespace nl::drivers
