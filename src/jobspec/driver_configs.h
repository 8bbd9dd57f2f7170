#pragma once
// Declares the `config` options of each driver. These field lists are used both to validate jobs
// (driver_options.h) and to decode the block (drivers/config.h). A field has its option's name,
// with a trailing '_' for C++ keywords. `kRequired` lists the required options. `kManyForms` lists
// those that accept several types, which only the driver can validate.

#include "base/fields.h"
#include "base/time.h"
#include "base/value.h"

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace nl::jobspec {

/// Returns the option name of a field, such as "class" for `class_`.
constexpr std::string_view option_name(std::string_view field) {
    return field.ends_with('_') ? field.substr(0, field.size() - 1) : field;
}

// ---- raw_exec

struct RawExecConfig {
    std::string command;
    std::vector<std::string> args;
    std::string work_dir;
    std::int64_t oom_score_adj{};
    std::vector<std::string> denied_envvars;
    std::string cgroup_v2_override;
    StringMap cgroup_v1_override;
    NL_FIELDS(
        RawExecConfig,
        (1, command),
        (2, args),
        (3, work_dir),
        (4, oom_score_adj),
        (5, denied_envvars),
        (6, cgroup_v2_override),
        (7, cgroup_v1_override)
    )
    static constexpr std::array<std::string_view, 1> kRequired{"command"};
};

// ---- exec

struct ExecConfig {
    std::string command;
    std::vector<std::string> args;
    std::string pid_mode;
    std::string ipc_mode;
    std::vector<std::string> cap_add;
    std::vector<std::string> cap_drop;
    std::string work_dir;
    std::string image;
    std::int64_t oom_score_adj{};
    NL_FIELDS(
        ExecConfig,
        (1, command),
        (2, args),
        (3, pid_mode),
        (4, ipc_mode),
        (5, cap_add),
        (6, cap_drop),
        (7, work_dir),
        (8, image),
        (9, oom_score_adj)
    )
    static constexpr std::array<std::string_view, 1> kRequired{"command"};
};

// ---- exec2

struct Exec2Config {
    std::string command;
    std::vector<std::string> args;
    std::vector<std::string> unveil;
    std::int64_t oom_score_adj{};
    std::string work_dir;
    NL_FIELDS(Exec2Config, (1, command), (2, args), (3, unveil), (4, oom_score_adj), (5, work_dir))
    static constexpr std::array<std::string_view, 1> kRequired{"command"};
};

// ---- java

struct JavaConfig {
    std::string class_;
    std::string class_path;
    std::string jar_path;
    std::vector<std::string> jvm_options;
    std::vector<std::string> args;
    std::string pid_mode;
    std::string ipc_mode;
    std::vector<std::string> cap_add;
    std::vector<std::string> cap_drop;
    std::string work_dir;
    NL_FIELDS(
        JavaConfig,
        (1, class_),
        (2, class_path),
        (3, jar_path),
        (4, jvm_options),
        (5, args),
        (6, pid_mode),
        (7, ipc_mode),
        (8, cap_add),
        (9, cap_drop),
        (10, work_dir)
    )
};

// ---- http

struct HttpConfig {
    std::string url;
    std::string method;
    StringMap headers;
    std::string body;
    std::string body_file;
    std::vector<std::string> expect;
    Duration timeout{seconds(30)};
    std::int64_t redirects{};
    std::int64_t retries{5};
    bool repeatable{};
    NL_FIELDS(
        HttpConfig,
        (1, url),
        (2, method),
        (3, headers),
        (4, body),
        (5, body_file),
        (6, expect),
        (7, timeout),
        (8, redirects),
        (9, retries),
        (10, repeatable)
    )
    static constexpr std::array<std::string_view, 1> kRequired{"url"};
};

// ---- static

struct StaticConfig {
    std::string root{"local"};
    std::string port;
    std::string fallback;
    NL_FIELDS(StaticConfig, (1, root), (2, port), (3, fallback))
};

// ---- wasm

struct WasmConfig {
    std::string module;
    std::vector<std::string> args;
    StringMap dirs;
    std::int64_t fuel{};
    bool network{};
    NL_FIELDS(WasmConfig, (1, module), (2, args), (3, dirs), (4, fuel), (5, network))
    static constexpr std::array<std::string_view, 1> kRequired{"module"};
};

// ---- qemu

struct QemuConfig {
    std::string image_path;
    std::string emulator{"x86_64"};
    std::string machine_type{"pc"};
    std::string drive_interface{"ide"};
    std::string accelerator{"tcg"};
    bool graceful_shutdown{};
    bool guest_agent{};
    std::vector<std::string> args;
    Map<std::int64_t> port_map;
    NL_FIELDS(
        QemuConfig,
        (1, image_path),
        (2, emulator),
        (3, machine_type),
        (4, drive_interface),
        (5, accelerator),
        (6, graceful_shutdown),
        (7, guest_agent),
        (8, args),
        (9, port_map)
    )
    static constexpr std::array<std::string_view, 1> kRequired{"image_path"};
};

// ---- mock_driver

/// The behavior of a command that is executed in a mock task.
struct MockExec {
    Duration run_for{};
    std::int64_t exit_code{};
    std::int64_t exit_signal{};
    std::string exit_err_msg;
    std::string stdout_string;
    std::int64_t stdout_repeat{};
    Duration stdout_repeat_duration{};
    std::string stderr_string;
    std::int64_t stderr_repeat{};
    Duration stderr_repeat_duration{};
    NL_FIELDS(
        MockExec,
        (1, run_for),
        (2, exit_code),
        (3, exit_signal),
        (4, exit_err_msg),
        (5, stdout_string),
        (6, stdout_repeat),
        (7, stdout_repeat_duration),
        (8, stderr_string),
        (9, stderr_repeat),
        (10, stderr_repeat_duration)
    )
};

struct MockConfig {
    Duration run_for{};
    std::int64_t exit_code{};
    std::int64_t exit_signal{};
    std::string exit_err_msg;
    std::string signal_error;
    std::string start_error;
    bool start_error_recoverable{};
    Duration start_block_for{};
    Duration kill_after{};
    Duration plugin_exit_after{};
    std::string stdout_string;
    std::int64_t stdout_repeat{};
    Duration stdout_repeat_duration{};
    std::string stderr_string;
    std::int64_t stderr_repeat{};
    Duration stderr_repeat_duration{};
    std::string driver_ip;
    bool driver_advertise{};
    std::string driver_port_map;
    Box<MockExec> exec_command;
    NL_FIELDS(
        MockConfig,
        (1, run_for),
        (2, exit_code),
        (3, exit_signal),
        (4, exit_err_msg),
        (5, signal_error),
        (6, start_error),
        (7, start_error_recoverable),
        (8, start_block_for),
        (9, kill_after),
        (10, plugin_exit_after),
        (11, stdout_string),
        (12, stdout_repeat),
        (13, stdout_repeat_duration),
        (14, stderr_string),
        (15, stderr_repeat),
        (16, stderr_repeat_duration),
        (17, driver_ip),
        (18, driver_advertise),
        (19, driver_port_map),
        (20, exec_command)
    )
};

// ---- docker and podman

/// A container's `logging` block. Also used in the plugin configuration.
struct LoggingBlock {
    std::string type;
    std::string driver;
    StringMap config;
    StringMap options;
    NL_FIELDS(LoggingBlock, (1, type), (2, driver), (3, config), (4, options))
};
struct AuthBlock {
    std::string username;
    std::string password;
    std::string email;
    std::string server_address;
    std::optional<bool> tls_verify;
    NL_FIELDS(
        AuthBlock, (1, username), (2, password), (3, email), (4, server_address), (5, tls_verify)
    )
};
struct DeviceBlock {
    std::string host_path;
    std::string container_path;
    std::string cgroup_permissions;
    NL_FIELDS(DeviceBlock, (1, host_path), (2, container_path), (3, cgroup_permissions))
    static constexpr std::array<std::string_view, 1> kRequired{"host_path"};
};
struct BindOptions {
    std::string propagation;
    NL_FIELDS(BindOptions, (1, propagation))
};
struct TmpfsOptions {
    std::int64_t size{};
    std::int64_t mode{};
    NL_FIELDS(TmpfsOptions, (1, size), (2, mode))
};
struct VolumeDriver {
    std::string name;
    StringMap options;
    NL_FIELDS(VolumeDriver, (1, name), (2, options))
};
struct VolumeOptions {
    bool no_copy{};
    StringMap labels;
    Box<VolumeDriver> driver_config;
    std::string subpath;
    NL_FIELDS(VolumeOptions, (1, no_copy), (2, labels), (3, driver_config), (4, subpath))
};
struct MountBlock {
    std::string type{"volume"};
    std::string target;
    std::string source;
    bool readonly{};
    Box<BindOptions> bind_options;
    Box<TmpfsOptions> tmpfs_options;
    Box<VolumeOptions> volume_options;
    NL_FIELDS(
        MountBlock,
        (1, type),
        (2, target),
        (3, source),
        (4, readonly),
        (5, bind_options),
        (6, tmpfs_options),
        (7, volume_options)
    )
    static constexpr std::array<std::string_view, 1> kRequired{"target"};
};
struct HealthBlock {
    bool disable{};
    NL_FIELDS(HealthBlock, (1, disable))
};

/// The `config` block of the docker and podman drivers.
struct ContainerConfig {
    std::string image;
    std::string command;
    std::vector<std::string> args;
    std::vector<std::string> entrypoint;
    std::vector<std::string> ports;
    Map<std::int64_t> port_map;
    std::string network_mode;
    std::vector<std::string> volumes;
    std::vector<MountBlock> mount;
    std::vector<MountBlock> mounts;
    StringMap labels;
    Box<AuthBlock> auth;
    bool auth_soft_fail{};
    bool force_pull{};
    bool privileged{};
    std::vector<std::string> cap_add;
    std::vector<std::string> cap_drop;
    std::string cgroupns;
    bool cpu_hard_limit{};
    std::int64_t cpu_cfs_period{};
    std::string cpuset_cpus;
    std::int64_t memory_hard_limit{};
    std::vector<DeviceBlock> devices;
    std::vector<std::string> dns_servers;
    std::vector<std::string> dns_search_domains;
    std::vector<std::string> dns_options;
    std::vector<std::string> extra_hosts;
    std::vector<std::string> group_add;
    Box<HealthBlock> healthchecks;
    std::string hostname;
    /// The timeout for pulling the image. Zero selects the plugin's default.
    Duration image_pull_timeout{};
    bool init{};
    bool interactive{};
    std::string ipc_mode;
    std::string ipv4_address;
    std::string ipv6_address;
    std::string isolation;
    std::string load;
    Box<LoggingBlock> logging;
    std::string mac_address;
    std::vector<std::string> network_aliases;
    std::int64_t oom_score_adj{};
    std::string pid_mode;
    std::int64_t pids_limit{};
    bool readonly_rootfs{};
    std::string runtime;
    std::vector<std::string> security_opt;
    std::int64_t shm_size{};
    StringMap storage_opt;
    StringMap sysctl;
    bool tty{};
    StringMap ulimit;
    std::string userns_mode;
    std::string uts_mode;
    std::string volume_driver;
    std::string work_dir;
    bool advertise_ipv6_address{};
    std::int64_t container_exists_attempts{};
    /// Maps the destination of a volume that the job creates to a directory in the task's
    /// directory. While the volume is empty, it is populated from there instead of from the image.
    /// If the source is a file, the volume holds only that file, which is what the container sees.
    StringMap populate_volumes;
    // Podman's option names. read_container_config maps them to Docker's where equivalents exist.
    std::string working_dir;
    std::string userns;
    std::vector<std::string> tmpfs;
    std::vector<std::string> dns;
    std::string memory_reservation;
    std::string memory_swap;
    std::int64_t memory_swappiness{-1};
    std::string init_path;
    std::string apparmor_profile;
    std::vector<std::string> selinux_opts;
    std::string socket;
    std::string arch;
    std::string os;
    std::string variant;
    std::vector<std::string> static_ips;
    std::string static_mac;
    NL_FIELDS(
        ContainerConfig,
        (1, image),
        (2, command),
        (3, args),
        (4, entrypoint),
        (5, ports),
        (6, port_map),
        (7, network_mode),
        (8, volumes),
        (9, mount),
        (10, mounts),
        (11, labels),
        (12, auth),
        (13, auth_soft_fail),
        (14, force_pull),
        (15, privileged),
        (16, cap_add),
        (17, cap_drop),
        (18, cgroupns),
        (19, cpu_hard_limit),
        (20, cpu_cfs_period),
        (21, cpuset_cpus),
        (22, memory_hard_limit),
        (23, devices),
        (24, dns_servers),
        (25, dns_search_domains),
        (26, dns_options),
        (27, extra_hosts),
        (28, group_add),
        (29, healthchecks),
        (30, hostname),
        (31, image_pull_timeout),
        (32, init),
        (33, interactive),
        (34, ipc_mode),
        (35, ipv4_address),
        (36, ipv6_address),
        (37, isolation),
        (38, load),
        (39, logging),
        (40, mac_address),
        (41, network_aliases),
        (42, oom_score_adj),
        (43, pid_mode),
        (44, pids_limit),
        (45, readonly_rootfs),
        (46, runtime),
        (47, security_opt),
        (48, shm_size),
        (49, storage_opt),
        (50, sysctl),
        (51, tty),
        (52, ulimit),
        (53, userns_mode),
        (54, uts_mode),
        (55, volume_driver),
        (56, work_dir),
        (57, advertise_ipv6_address),
        (58, container_exists_attempts),
        (59, working_dir),
        (60, userns),
        (61, tmpfs),
        (62, dns),
        (63, memory_reservation),
        (64, memory_swap),
        (65, memory_swappiness),
        (66, init_path),
        (67, apparmor_profile),
        (68, selinux_opts),
        (69, socket),
        (70, arch),
        (71, os),
        (72, variant),
        (73, static_ips),
        (74, static_mac),
        (75, populate_volumes)
    )
    static constexpr std::array<std::string_view, 1> kRequired{"image"};
    static constexpr std::array<std::string_view, 3> kManyForms{
        "devices", "entrypoint", "shm_size"
    };
};

// ---- containerd: the names are those of the community's containerd-driver for Nomad

/// The registry credentials in a containerd task's `auth` block. The plugin's configuration has the
/// same block.
struct CtrAuthBlock {
    std::string username;
    std::string password;
    NL_FIELDS(CtrAuthBlock, (1, username), (2, password))
};
struct CtrMountBlock {
    std::string type{"volume"};
    std::string target;
    std::string source;
    std::vector<std::string> options;
    NL_FIELDS(CtrMountBlock, (1, type), (2, target), (3, source), (4, options))
    static constexpr std::array<std::string_view, 1> kRequired{"target"};
};
struct CtrTaskBlock {
    std::string image;
    std::string command;
    std::vector<std::string> args;
    std::vector<std::string> entrypoint;
    std::string cwd;
    bool privileged{};
    std::int64_t pids_limit{};
    std::string pid_mode;
    std::int64_t file_limit{};
    std::string hostname;
    bool host_dns{true};
    Duration image_pull_timeout{minutes(5)};
    std::vector<std::string> extra_hosts;
    bool seccomp{true};
    std::string seccomp_profile;
    std::string shm_size;
    std::string tmpfs_size;
    StringMap sysctl;
    bool readonly_rootfs{};
    bool host_network{};
    std::vector<std::string> cap_add;
    std::vector<std::string> cap_drop;
    std::vector<std::string> devices;
    Box<CtrAuthBlock> auth;
    std::vector<CtrMountBlock> mounts;
    NL_FIELDS(
        CtrTaskBlock,
        (1, image),
        (2, command),
        (3, args),
        (4, entrypoint),
        (5, cwd),
        (6, privileged),
        (7, pids_limit),
        (8, pid_mode),
        (9, file_limit),
        (10, hostname),
        (11, host_dns),
        (12, image_pull_timeout),
        (13, extra_hosts),
        (14, seccomp),
        (15, seccomp_profile),
        (16, shm_size),
        (17, tmpfs_size),
        (18, sysctl),
        (19, readonly_rootfs),
        (20, host_network),
        (21, cap_add),
        (22, cap_drop),
        (23, devices),
        (24, auth),
        (25, mounts)
    )
    static constexpr std::array<std::string_view, 1> kRequired{"image"};
};

}  // namespace nl::jobspec
