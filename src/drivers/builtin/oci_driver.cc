#include "drivers/builtin/oci_driver.h"

#include "base/strings.h"
#include "drivers/config.h"
#include "drivers/files/scratch_file.h"
#include "drivers/oci/capabilities.h"
#include "drivers/oci/oci_files.h"
#include "drivers/oci/oci_root.h"
#include "drivers/oci/shim.h"
#include "drivers/processes/command.h"
#include "drivers/processes/program_file.h"
#include "io/files.h"
#include "io/log.h"
#include "io/program_lookup.h"
#include "wire/value_json.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/inotify.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <csignal>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <set>
#include <sstream>
#include "drivers/processes/cgroup_controllers.h"

namespace nl::drivers {
namespace {

constexpr std::size_t kOciWorkers = 4;
/// A runtime that has not made its container by then never will.
constexpr std::chrono::seconds kStartPatience{60};
constexpr const char* kDefaultPath = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";
constexpr std::size_t kMaxStatusBytes = 4096;

/// plugin "exec" and plugin "java".
struct OciPlugin {
    bool no_pivot_root{};
    std::string default_pid_mode{"private"};
    std::string default_ipc_mode{"private"};
    std::optional<std::vector<std::string>> allow_caps;
    std::int64_t pids_limit{8192};
    std::string runtime;
    std::string denied_host_uids;
    std::string denied_host_gids;
    bool allow_host_modes{};
    NL_FIELDS(
        OciPlugin,
        (1, no_pivot_root),
        (2, default_pid_mode),
        (3, default_ipc_mode),
        (4, allow_caps),
        (5, pids_limit),
        (6, runtime),
        (7, denied_host_uids),
        (8, denied_host_gids),
        (9, allow_host_modes)
    )
};

std::string read_small(const std::string& path) {
    return io::read_file(path, kMaxStatusBytes).value_or("");
}

bool is_there(const std::string& path) {
    struct stat info{};
    return ::stat(path.c_str(), &info) == 0;
}

/// Whether the task gets the node's own instead of a namespace: as it asks, or as the node's owner
/// has it for those who don't say. In the node's processes a task finds the secrets of others.
Result<bool> host_mode(
    const std::string& driver,
    const char* what,
    const std::string& asked,
    const std::string& by_default,
    bool allowed
) {
    const std::string& wanted = asked.empty() ? by_default : asked;
    if (wanted != "private" && wanted != "host") {
        return fail(
            ErrorCode::InvalidArgument,
            "{}_mode must be \"private\" or \"host\", got \"{}\"",
            what,
            wanted
        );
    }
    if (wanted == "host" && !allowed) {
        return fail(
            ErrorCode::PermissionDenied,
            "{}_mode = \"host\" is not allowed on this node; set allow_host_modes = true (or default_{}_mode = \"host\") in its plugin \"{}\" block",
            what,
            what,
            driver
        );
    }
    return wanted == "host";
}

/// Waits until the shim says how the start went.
Result<void> wait_for_status(
    const std::string& bundle,
    const std::function<bool()>& still_runs,
    const std::atomic<bool>& stopping
) {
    const auto deadline = std::chrono::steady_clock::now() + kStartPatience;
    const int fd = ::inotify_init1(IN_CLOEXEC | IN_NONBLOCK);
    if (fd >= 0) {
        ::inotify_add_watch(fd, bundle.c_str(), IN_MOVED_TO);
    }
    Result<void> result = fail(
        ErrorCode::Unavailable,
        "the container runtime did not start the task within {} s",
        kStartPatience.count()
    );
    bool gone = false;
    while (true) {
        const std::string status = read_small(bundle + "/status");
        if (status.starts_with("started ")) {
            result = {};
            break;
        }
        if (status.starts_with("error ")) {
            result = fail(
                ErrorCode::FailedPrecondition, "failed to launch command: {}", status.substr(6)
            );
            break;
        }
        if (gone) {
            result = fail(ErrorCode::Unavailable, "the container exited before the task started");
            break;
        }
        if (stopping || std::chrono::steady_clock::now() >= deadline) {
            break;
        }
        constexpr int kLookMs = 250;
        pollfd item{fd, POLLIN, 0};
        ::poll(&item, fd >= 0 ? 1 : 0, fd >= 0 ? kLookMs : 10);
        char events[4096];
        const ssize_t ignored = fd >= 0 ? ::read(fd, events, sizeof events) : 0;
        static_cast<void>(ignored);
        // Looked at once more after its end: the status may have come with it.
        gone = !still_runs();
    }
    if (fd >= 0) {
        ::close(fd);
    }
    return result;
}

/// Returns the runtime with which this shim created its container, or "" if that is unknown.
std::string runtime_of_shim(int pid) {
    constexpr std::size_t kRuntimeArgument = 2;
    const std::string line = io::read_file(fmt::format("/proc/{}/cmdline", pid)).value_or("");
    const auto arguments = strings::split(line, std::string_view("\0", 1));
    return arguments.size() > kRuntimeArgument ? std::string(arguments[kRuntimeArgument]) : "";
}

/// Lets a file that the job brought be executed, wherever in its own folders it lies.
Result<void> make_job_file_executable(const client::TaskSpec& task, const std::string& file) {
    std::vector<std::string> folders{task.task_dir, task.alloc_dir};
    for (const client::TaskMount& mount : task.mounts) {
        if (!mount.read_only) {
            folders.push_back(mount.host_path);
        }
    }
    for (const std::string& folder : folders) {
        if (file.starts_with(folder + "/")) {
            return make_executable_below(folder, file.substr(folder.size() + 1));
        }
    }
    return {};
}

/// The command as a path in the task's root, looked for as Nomad does: in local/, from the root,
/// and a bare name on the PATH. What is not found is left to the runtime to say. Errors:
/// FailedPrecondition (the kernel will not execute it, and why).
Result<std::string> command_in_root(
    const client::TaskSpec& task,
    const std::string& wanted,
    const std::string& path,
    const RootView& view
) {
    const std::string name = wanted.substr(std::min(wanted.find_first_not_of('/'), wanted.size()));
    std::vector<std::string> places{"/local/" + name, "/" + name};
    if (wanted.find('/') == std::string::npos) {
        std::istringstream folders(path + ":/usr/local/bin:/usr/bin:/bin:/run/current-system/sw/bin");
        for (std::string folder; std::getline(folders, folder, ':');) {
            if (folder.starts_with('/')) {
                places.push_back(folder + "/" + name);
            }
        }
    }
    for (const std::string& place : places) {
        const std::string file = view.node_path(place);
        struct stat info{};
        if (file.empty() || ::stat(file.c_str(), &info) != 0 || !S_ISREG(info.st_mode)) {
            continue;
        }
        NL_TRY_VOID(make_job_file_executable(task, file));
        NL_TRY_VOID(check_program(place, [&](const std::string& at) { return view.node_path(at); })
        );
        return place;
    }
    return wanted.find('/') == std::string::npos ? wanted : "/" + name;
}

}  // namespace

Result<OciOptions> read_oci_options(
    const std::string& driver, const ValueMap& block, const DriverSetup& setup
) {
    const std::string owner = fmt::format("plugin \"{}\"", driver);
    const RegistryOptions& options = setup.options();
    NL_TRY(const OciPlugin plugin, read_config<OciPlugin>(owner, block));
    for (const std::string* mode : {&plugin.default_pid_mode, &plugin.default_ipc_mode}) {
        if (*mode != "private" && *mode != "host") {
            return fail(
                ErrorCode::InvalidArgument,
                "{}: default_pid_mode and default_ipc_mode must be \"private\" or \"host\", got "
                "\"{}\"",
                owner,
                *mode
            );
        }
    }
    if (plugin.no_pivot_root) {
        io::log_warn(
            "drivers",
            "{}: no_pivot_root is enabled, so a task that runs as root can escape its file system",
            owner
        );
    }
    OciOptions out;
    out.directory = options.state_dir + "/" + driver;
    if (!options.strict || options.options.contains("env.allowlist")) {
        out.host_env = options.shared_env;
    }
    out.hidden_paths = options.config_paths;
    out.hidden_paths.emplace_back("/etc/nomad.d");
    out.chroot_env = options.chroot_env;
    out.rights = task_rights(plugin.allow_caps, options.strict);
    out.no_pivot_root = plugin.no_pivot_root;
    out.default_pid_mode = plugin.default_pid_mode;
    out.default_ipc_mode = plugin.default_ipc_mode;
    out.allow_host_pid = plugin.allow_host_modes || plugin.default_pid_mode == "host";
    out.allow_host_ipc = plugin.allow_host_modes || plugin.default_ipc_mode == "host";
    out.pids_max = plugin.pids_limit;
    out.runtime = plugin.runtime;
    out.users = setup.users();
    NL_TRY(out.denied_ids, denied_ids(plugin.denied_host_uids, plugin.denied_host_gids));
    return out;
}

OciDriver::OciDriver(std::string name, OciOptions options, Supervised& tasks)
    : SupervisedDriver(std::move(name), tasks),
      options_(std::move(options)),
      workers_("oci", kOciWorkers) {
    tasks.add_exit_note([this](const client::TaskId& id, client::ExitResult& result) {
        result.oom_killed = result.oom_killed || is_there(bundle(id) + "/oom");
    });
    remove_leftovers();
}

void OciDriver::close() {
    stopping_ = true;
    workers_.stop();
}

void OciDriver::fingerprint(Ticket ticket) {
    const auto found = runtime();
    report_fingerprint(ticket, found ? healthy() : undetected(found.error().message));
}

Result<std::string> OciDriver::runtime() const {
    if (::geteuid() != 0) {
        return fail(ErrorCode::PermissionDenied, "must run as root");
    }
    if (tasks().cgroups().mode == CgroupMode::None) {
        return fail(ErrorCode::FailedPrecondition, "cgroups are not available");
    }
    if (!options_.runtime.empty()) {
        if (!io::is_executable_file(options_.runtime)) {
            return fail(ErrorCode::NotFound, "the OCI runtime {} was not found", options_.runtime);
        }
        return options_.runtime;
    }
    // crun is the lighter one and wants the unified hierarchy.
    const bool unified = tasks().cgroups().mode == CgroupMode::V2;
    for (const char* name : {unified ? "crun" : "runc", unified ? "runc" : "crun"}) {
        if (std::string path = io::find_program(name); !path.empty()) {
            return path;
        }
    }
    return fail(ErrorCode::NotFound, "no OCI runtime (crun or runc) is installed");
}

std::string OciDriver::bundle(const client::TaskId& id) const {
    return fmt::format("{}/bundles/{}", options_.directory, instance_name(id));
}

void OciDriver::start_container(
    const client::TaskSpec& task, Result<OciCommand> command, Ticket ticket
) {
    if (!command) {
        reject_start(task.id, ticket, std::move(command.error()));
        return;
    }
    {
        const std::scoped_lock lock(mutex_);
        mine_.insert(instance_name(task.id));
    }
    workers_.post([this, task, command = std::move(*command), ticket] {
        const std::string folder = bundle(task.id);
        const bool known = read_small(folder + "/status").starts_with("started ") &&
                           first_process(task.id).has_value();
        auto spec =
            known ? Result<supervisor::SpawnSpec>(supervisor::SpawnSpec{}) : prepare(task, command);
        if (!spec) {
            remove_bundle(task.id);
            tasks().free_cores(task.id);
            reject_start(task.id, ticket, std::move(spec.error()));
            return;
        }
        if (known) {
            // Asked again for what runs: the supervisor answers what it holds, by the id alone.
            spec->path = "/nonexistent";
            spec->argv = {"-"};
            spec->owned_cgroups = oci_cgroup_folders(tasks().cgroups(), task.id);
        }
        tasks().start(
            std::string(name()),
            task,
            std::move(*spec),
            ticket,
            [this, id = task.id](std::function<void(Result<void>)> answer) {
                workers_.post([this, id, answer = std::move(answer)] {
                    const Result<void> result = wait_for_status(
                        bundle(id), [this, id] { return tasks().is_running(id); }, stopping_
                    );
                    if (!result && stopping_) {
                        // Whoever comes next asks again.
                        return;
                    }
                    answer(result);
                    if (!result) {
                        remove_bundle(id);
                    }
                });
            }
        );
    });
}

Result<supervisor::SpawnSpec> OciDriver::prepare(
    const client::TaskSpec& task, const OciCommand& command
) const {
    NL_TRY(const std::string runtime_path, runtime());
    NL_TRY(const std::string shim, install_shim(options_.directory));
    const std::string folder = bundle(task.id);
    const std::string name = instance_name(task.id);
    remove_bundle(task.id);
    NL_TRY_VOID(io::make_directories(folder, 0711));
    NL_TRY_VOID(io::make_directories(folder + "/rootfs", 0755));
    NL_TRY_VOID(io::make_directories(runtime_root(), 0700));
    NL_TRY(OciInput in, input(task, command));
    NL_TRY_VOID(write_scratch_file(folder + "/config.json", wire::write_json(oci_config(in)), 0600)
    );
    // The user's own secrets and nobody else's.
    for (const char* mine : {"/secrets", "/local", "/tmp"}) {
        const std::string path = task.task_dir + mine;
        if (::chown(path.c_str(), in.user.uid, in.user.gid) != 0 && errno != ENOENT) {
            return fail(
                ErrorCode::Unavailable,
                "cannot change the owner of {} to \"{}\": {}",
                path,
                in.user.name,
                std::strerror(errno)
            );
        }
    }
    supervisor::SpawnSpec spec;
    spec.path = shim;
    spec.argv = {
        "nomad-lite-shim",
        folder,
        runtime_path,
        runtime_root(),
        name,
        oom_file(tasks().cgroups(), task.id)
    };
    if (options_.no_pivot_root) {
        spec.argv.emplace_back("--no-pivot");
    }
    spec.env = {std::string("PATH=") + kDefaultPath};
    if (task.stops_on_oom) {
        spec.env.emplace_back("NL_STOP_ON_OOM=1");
    }
    spec.cwd = folder;
    spec.owned_cgroups = oci_cgroup_folders(tasks().cgroups(), task.id);
    set_log_files(task, spec);
    return spec;
}

Result<OciInput> OciDriver::input(const client::TaskSpec& task, const OciCommand& command) const {
    const std::string driver(name());
    const std::string user = task.user.empty() ? "nobody" : task.user;
    NL_TRY_VOID(check_user(options_.users, driver, user));
    OciInput in;
    NL_TRY(in.user, find_user(user));
    NL_TRY_VOID(check_ids(options_.denied_ids, in.user));
    const bool is_root = in.user.uid == 0;
    std::vector<std::string> allowed = options_.rights.allowed;
    if (is_root && !options_.rights.owner_wrote) {
        allowed.insert(allowed.end(), options_.rights.root.begin(), options_.rights.root.end());
    }
    NL_TRY(
        in.capabilities,
        resolve_capabilities(
            is_root ? options_.rights.root : options_.rights.others,
            allowed,
            command.cap_add,
            command.cap_drop
        )
    );
    NL_TRY(
        in.host_pid,
        host_mode(
            driver, "pid", command.pid_mode, options_.default_pid_mode, options_.allow_host_pid
        )
    );
    NL_TRY(
        in.host_ipc,
        host_mode(
            driver, "ipc", command.ipc_mode, options_.default_ipc_mode, options_.allow_host_ipc
        )
    );
    in.root = "rootfs";
    in.shm_bytes = std::max(in.shm_bytes, task.shm_bytes);
    if (!command.image.empty()) {
        std::error_code error;
        const auto root = std::filesystem::canonical(task.task_dir + "/" + command.image, error);
        const auto base = std::filesystem::canonical(task.task_dir, error);
        if (error || !root.string().starts_with(base.string() + "/")) {
            return fail(
                ErrorCode::InvalidArgument,
                "image \"{}\" is not a directory inside the task directory",
                command.image
            );
        }
        in.root = root.string();
    }
    if (command.image.empty()) {
        add_root_files(options_.chroot_env, options_.hidden_paths, task, in);
    }
    add_task_files(task, in);
    NL_TRY_VOID(add_name_files(
        task.network, {.folder = bundle(task.id), .copies_resolver = has_dangling_resolver(in)}, in
    ));
    NL_TRY_VOID(add_mount_points(bundle(task.id), in));
    NL_TRY(in.devices, devices_of_task(task));

    StringMap env = task.env;
    add_login(in.user, env);
    env.insert(options_.host_env.begin(), options_.host_env.end());
    env.try_emplace("PATH", kDefaultPath);
    for (const auto& [name, value] : env) {
        in.env.push_back(name + "=" + value);
    }
    in.args = command.args;
    const RootView view(in, command.image.empty() ? bundle(task.id) + "/rootfs" : in.root);
    if (!command.own_program) {
        NL_TRY(in.args.front(), command_in_root(task, in.args.front(), env.at("PATH"), view));
    }
    in.cwd = command.work_dir.empty() ? "/" : command.work_dir;
    if (!in.cwd.starts_with('/')) {
        return fail(
            ErrorCode::InvalidArgument, "work_dir must be an absolute path, got \"{}\"", in.cwd
        );
    }
    in.cgroups_path = oci_cgroups_path(tasks().cgroups(), task.id);
    in.cpu_shares = std::max<std::int64_t>(task.cpu_shares, 2);
    in.cpus = tasks().cores_for(task);
    if (in.cpus.empty()) {
        in.cpus = fmt::format("{}", fmt::join(task.cores, ","));
    }
    // memory_max is the wall, memory what is given back first under pressure; -1 is no wall.
    in.memory_mb =
        task.memory_max_mb == 0 ? task.memory_mb : std::max<std::int64_t>(task.memory_max_mb, 0);
    in.memory_soft_mb = task.memory_max_mb == 0 ? 0 : task.memory_mb;
    in.swap_is_counted = counts_swap(tasks().cgroups());
    in.pids_max = options_.pids_max;
    in.oom_score_adj = command.oom_score_adj;
    fit_to_controllers(in);
    return in;
}

Result<int> OciDriver::first_process(const client::TaskId& id) const {
    const std::string status = read_small(bundle(id) + "/status");
    const int pid = status.starts_with("started ")
                        ? static_cast<int>(std::strtol(status.c_str() + 8, nullptr, 10))
                        : 0;
    // The number may have been given to another process since.
    const std::string groups = pid > 0 ? read_small(fmt::format("/proc/{}/cgroup", pid)) : "";
    if (groups.find(instance_name(id)) == std::string::npos) {
        return fail(ErrorCode::NotFound, "task \"{}\" is not running", id.task);
    }
    return pid;
}

Result<std::unique_ptr<client::ExecProcess>> OciDriver::exec(
    const client::TaskId& id, const client::ExecSpec& spec, client::ExecHandlers handlers
) {
    NL_TRY(const int pid, first_process(id));
    static_cast<void>(pid);
    // The node may have changed its runtime since, and runtimes cannot read each other's state.
    std::string runtime_path = runtime_of_shim(tasks().pid_of(id));
    if (!io::is_executable_file(runtime_path)) {
        NL_TRY(runtime_path, runtime());
    }
    const std::string folder = bundle(id);
    NL_TRY(const Value::Map process, process_beside(folder, spec));
    std::string file;
    {
        const std::scoped_lock lock(mutex_);
        file = fmt::format("{}/exec-{}-{}.json", folder, ::getpid(), next_exec_++);
    }
    NL_TRY_VOID(write_scratch_file(file, wire::write_json(process), 0600));
    supervisor::SpawnSpec program;
    program.path = runtime_path;
    program.argv = {
        runtime_path,
        "--log",
        folder + "/exec.log",
        "--log-format",
        "json",
        "--root",
        runtime_root(),
        "exec",
        "--process",
        file,
        instance_name(id)
    };
    program.env = {std::string("PATH=") + kDefaultPath, "TERM=xterm"};
    program.cwd = folder;
    return tasks().exec(id, std::move(program), spec, std::move(handlers));
}

void OciDriver::signal(const client::TaskId& id, int signal, Ticket ticket) {
    const auto pid = first_process(id);
    Result<void> result;
    if (!pid) {
        result = std::unexpected(pid.error());
    } else if (::kill(*pid, signal) != 0) {
        result =
            fail(ErrorCode::InvalidArgument, "cannot signal the task: {}", std::strerror(errno));
    }
    report_done(id, ticket, std::move(result));
}

void OciDriver::destroy(const client::TaskId& id, Ticket ticket) {
    tasks().destroy(id, [this, id, ticket](const Result<void>& result) {
        workers_.post([this, id, ticket, result] {
            remove_bundle(id);
            {
                const std::scoped_lock lock(mutex_);
                mine_.erase(instance_name(id));
            }
            report_done(id, ticket, result);
        });
    });
}

void OciDriver::remove_bundle(const client::TaskId& id) const {
    for (const std::string& path : {runtime_root() + "/" + instance_name(id), bundle(id)}) {
        if (const auto removed = remove_bundle_tree(path); !removed) {
            io::log_warn("drivers", "{}", removed.error().message);
        }
    }
}

void OciDriver::remove_leftovers() {
    tasks().client().list([this](Result<std::vector<supervisor::TaskInfo>> known) {
        if (!known) {
            return;
        }
        std::set<std::string> names;
        for (const supervisor::TaskInfo& info : *known) {
            if (const auto id = client::TaskId::parse(info.id)) {
                names.insert(instance_name(*id));
            }
        }
        workers_.post([this, names] {
            for (const std::string& folder : {options_.directory + "/bundles", runtime_root()}) {
                for (const std::string& name :
                     io::list_directory(folder).value_or(std::vector<std::string>{})) {
                    const std::scoped_lock lock(mutex_);
                    if (!names.contains(name) && !mine_.contains(name)) {
                        static_cast<void>(remove_bundle_tree(folder + "/" + name));
                    }
                }
            }
        });
    });
}

}  // namespace nl::drivers
