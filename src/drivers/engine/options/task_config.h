#pragma once
// The configuration a job writes for a task of the docker or podman driver, field by field: the
// names are the options' names, and what is not listed is refused (drivers/config.h reads it).
// Nothing is judged here: rights.cc and mounts.cc say what the node allows. Source: the docker
// driver's "Task Configuration", and podman's where it spells an option otherwise.

#include "base/error.h"
#include "base/fields.h"
#include "base/time.h"
#include "base/value.h"
#include "drivers/engine/options/policy.h"

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace nl::drivers {

/// The plugin's configuration has one too.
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

/// The whole block.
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
    /// 0: as the plugin says.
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
    // podman's spellings; read_container_config moves those that docker has under another name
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
        (74, static_mac)
    )
    static constexpr std::array<std::string_view, 1> kRequired{"image"};
};

/// Reads a task's block with the forms that each engine's driver takes (a device as text, a size
/// with its unit); of options with two names only docker's is set afterwards. Errors:
/// InvalidArgument, naming the option.
Result<ContainerConfig> read_container_config(Engine engine, const ValueMap& written);

/// "100m", "1g", "65536b": bytes; "-1" is -1. Errors: InvalidArgument.
Result<std::int64_t> read_size(std::string_view option, const std::string& text);

}  // namespace nl::drivers
