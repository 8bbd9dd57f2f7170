#include "compose/keys.h"

#include "compose/services/addresses.h"
#include "hcl/source.h"

#include <algorithm>
#include <array>
#include <set>
#include <span>
#include <string_view>
#include <vector>

namespace nl::compose {
namespace {

/// A key path, where "*" matches user-defined names. Ignoring a key also ignores everything nested
/// in it.
struct Key {
    std::string_view path;
    /// The note for an unsupported key; empty if another part of this module handles it.
    std::string_view left_out{};
    /// The value that matches the job's behavior and so needs no note.
    std::string_view usual{"false"};
};

constexpr std::string_view kNoCounterpart = "is ignored: jobs have no equivalent";
constexpr std::string_view kDesktop = "is ignored: it applies only to other operating systems";
constexpr std::string_view kOneNetwork =
    "is ignored: a job's containers share a single private network";
constexpr std::string_view kInUpdateBlock = "is ignored: use the group's update block";
/// Marks keys that start work in Compose. Ignoring one would leave that work undone.
constexpr std::string_view kStartsWork = "!";
/// Marks keys whose effect a job has by default, or that only inform readers and Compose tools.
constexpr std::string_view kNeedless = "-";

constexpr std::array kServiceKeys{
    Key{"annotations", kNoCounterpart},
    Key{"attach", kNeedless, "true"},
    Key{"blkio_config", kNoCounterpart},
    Key{"build"},
    Key{"build.additional_contexts"},
    Key{"build.additional_contexts.*"},
    Key{"build.args"},
    Key{"build.args.*"},
    Key{"build.cache_from"},
    Key{"build.cache_to"},
    Key{"build.context"},
    Key{"build.dockerfile"},
    Key{"build.dockerfile_inline"},
    Key{"build.entitlements"},
    Key{"build.extra_hosts"},
    Key{"build.extra_hosts.*"},
    Key{"build.isolation"},
    Key{"build.labels"},
    Key{"build.labels.*"},
    Key{"build.network"},
    Key{"build.no_cache"},
    Key{"build.no_cache_filter"},
    Key{"build.platforms"},
    Key{"build.privileged"},
    Key{"build.provenance"},
    Key{"build.pull"},
    Key{"build.sbom"},
    Key{"build.secrets"},
    Key{"build.secrets.gid", kNoCounterpart},
    Key{"build.secrets.mode", kNoCounterpart},
    Key{"build.secrets.source"},
    Key{"build.secrets.target"},
    Key{"build.secrets.uid", kNoCounterpart},
    Key{"build.shm_size"},
    Key{"build.ssh"},
    Key{"build.ssh.*"},
    Key{"build.tags"},
    Key{"build.target"},
    Key{"build.ulimits"},
    Key{"build.ulimits.*"},
    Key{"build.ulimits.*.hard"},
    Key{"build.ulimits.*.soft"},
    Key{"cap_add"},
    Key{"cap_drop"},
    Key{"cgroup"},
    Key{"cgroup_parent", "is ignored: the agent creates a cgroup for each task"},
    Key{"command"},
    Key{"configs"},
    Key{"configs.gid"},
    Key{"configs.mode"},
    Key{"configs.source"},
    Key{"configs.target"},
    Key{"configs.uid"},
    Key{"container_name"},
    Key{"cpu_count", kDesktop},
    Key{"cpu_percent", kDesktop},
    Key{"cpu_period", "is ignored: use cpu_hard_limit and cpu_cfs_period in the task's config"},
    Key{"cpu_quota",
        "is ignored: use cpu_hard_limit = true in the task's config, with cpu in its resources"},
    Key{"cpu_rt_period", kNoCounterpart},
    Key{"cpu_rt_runtime", kNoCounterpart},
    Key{"cpu_shares", "is ignored: use cpu in the task's resources, in MHz"},
    Key{"cpus"},
    Key{"cpuset"},
    Key{"credential_spec", kDesktop},
    Key{"depends_on"},
    Key{"depends_on.*"},
    Key{"depends_on.*.condition"},
    Key{"depends_on.*.required"},
    Key{"depends_on.*.restart",
        "applies only when deploy changes that service, and not to job run or alloc restart"},
    Key{"deploy"},
    Key{"deploy.endpoint_mode", "is ignored: a service's name resolves to every replica", "dnsrr"},
    Key{"deploy.labels", "is ignored: use the service's labels instead"},
    Key{"deploy.mode"},
    Key{"deploy.placement"},
    Key{"deploy.placement.constraints"},
    Key{"deploy.placement.max_replicas_per_node", "is ignored: all replicas run on one node"},
    Key{"deploy.placement.preferences", "is ignored: all replicas run on one node"},
    Key{"deploy.replicas"},
    Key{"deploy.resources"},
    Key{"deploy.resources.limits"},
    Key{"deploy.resources.limits.cpus"},
    Key{"deploy.resources.limits.memory"},
    Key{"deploy.resources.limits.pids"},
    Key{"deploy.resources.reservations"},
    Key{"deploy.resources.reservations.cpus"},
    Key{"deploy.resources.reservations.devices"},
    Key{"deploy.resources.reservations.devices.capabilities"},
    Key{"deploy.resources.reservations.devices.count"},
    Key{"deploy.resources.reservations.devices.device_ids"},
    Key{"deploy.resources.reservations.devices.driver"},
    Key{"deploy.resources.reservations.devices.options", kNoCounterpart},
    Key{"deploy.resources.reservations.generic_resources",
        "is ignored: use a device block in the task's resources"},
    Key{"deploy.resources.reservations.memory"},
    Key{"deploy.restart_policy"},
    Key{"deploy.restart_policy.condition"},
    Key{"deploy.restart_policy.delay",
        "is ignored: use delay in the restart block, which is set to 5s",
        "5s"},
    Key{"deploy.restart_policy.max_attempts"},
    Key{"deploy.restart_policy.window",
        "is ignored: use interval in the restart block, which is set to 5m",
        "5m"},
    Key{"deploy.rollback_config", "is ignored: use auto_revert in the group's update block"},
    Key{"deploy.update_config"},
    Key{"deploy.update_config.delay", kInUpdateBlock},
    Key{"deploy.update_config.failure_action", kInUpdateBlock},
    Key{"deploy.update_config.max_failure_ratio", kInUpdateBlock},
    Key{"deploy.update_config.monitor", kInUpdateBlock},
    Key{"deploy.update_config.order"},
    Key{"deploy.update_config.parallelism", kInUpdateBlock},
    Key{"develop", kNeedless},
    Key{"device_cgroup_rules", "is ignored: list the devices under devices"},
    Key{"devices"},
    Key{"devices.permissions"},
    Key{"devices.source"},
    Key{"devices.target"},
    Key{"dns"},
    Key{"dns_opt"},
    Key{"dns_search"},
    Key{"domainname", "is ignored: append the domain to hostname"},
    Key{"entrypoint"},
    Key{"env_file"},
    Key{"env_file.format"},
    Key{"env_file.path"},
    Key{"env_file.required"},
    Key{"environment"},
    Key{"environment.*"},
    Key{"expose", kNeedless},
    Key{"extends"},
    Key{"external_links",
        "is ignored: reach other projects' containers by address, or with nomadService in a "
        "template"},
    Key{"extra_hosts"},
    Key{"gpus"},
    Key{"gpus.capabilities"},
    Key{"gpus.count"},
    Key{"gpus.device_ids"},
    Key{"gpus.driver"},
    Key{"gpus.options", kNoCounterpart},
    Key{"group_add"},
    Key{"healthcheck"},
    Key{"healthcheck.disable"},
    Key{"healthcheck.interval"},
    Key{"healthcheck.retries", kNeedless},
    Key{"healthcheck.start_interval", kNeedless},
    Key{"healthcheck.start_period", kNeedless},
    Key{"healthcheck.test"},
    Key{"healthcheck.timeout"},
    Key{"hostname"},
    Key{"image"},
    Key{"init"},
    Key{"ipc"},
    Key{"isolation", kDesktop},
    Key{"label_file", "is ignored: move its entries to labels"},
    Key{"labels"},
    Key{"labels.*"},
    Key{"links"},
    Key{"logging"},
    Key{"logging.driver"},
    Key{"logging.options"},
    Key{"logging.options.*"},
    Key{"mac_address"},
    Key{"mem_limit"},
    Key{"mem_reservation"},
    Key{"mem_swappiness", "is ignored: tasks do not use swap"},
    Key{"memswap_limit", "is ignored: tasks do not use swap"},
    Key{"models", kStartsWork},
    Key{"network_mode"},
    Key{"networks"},
    Key{"networks.*"},
    Key{"networks.*.aliases"},
    Key{"networks.*.driver_opts", kOneNetwork},
    Key{"networks.*.gw_priority", kOneNetwork},
    Key{"networks.*.interface_name", kOneNetwork},
    Key{"networks.*.ipv4_address", "is ignored: other containers reach this one by name"},
    Key{"networks.*.ipv6_address", "is ignored: other containers reach this one by name"},
    Key{"networks.*.link_local_ips", kOneNetwork},
    Key{"networks.*.mac_address", "is ignored: use mac_address in the task's config"},
    Key{"networks.*.priority", kOneNetwork},
    Key{"networks.*.use_service_name_alias", "is ignored: a service's name always resolves", "true"
    },
    Key{"oom_kill_disable", kNoCounterpart},
    Key{"oom_score_adj"},
    Key{"pid"},
    Key{"pids_limit"},
    Key{"platform",
        "is ignored: use a constraint on ${attr.cpu.arch} to select nodes by CPU architecture"},
    Key{"ports"},
    Key{"ports.app_protocol", kNeedless},
    Key{"ports.host_ip"},
    Key{"ports.mode", kNeedless},
    Key{"ports.name", kNeedless},
    Key{"ports.protocol", kNeedless},
    Key{"ports.published"},
    Key{"ports.target"},
    Key{"post_start", kStartsWork},
    Key{"pre_start", kStartsWork},
    Key{"pre_stop", kStartsWork},
    Key{"privileged"},
    Key{"profiles"},
    Key{"provider", kStartsWork},
    Key{"pull_policy"},
    Key{"pull_refresh_after", "is ignored: use force_pull = true to pull the image at each start"},
    Key{"read_only"},
    Key{"restart"},
    Key{"runtime"},
    Key{"scale"},
    Key{"secrets"},
    Key{"secrets.gid"},
    Key{"secrets.mode"},
    Key{"secrets.source"},
    Key{"secrets.target"},
    Key{"secrets.uid"},
    Key{"security_opt"},
    Key{"shm_size"},
    Key{"stdin_open"},
    Key{"stop_grace_period"},
    Key{"stop_signal"},
    Key{"storage_opt"},
    Key{"storage_opt.*"},
    Key{"sysctls"},
    Key{"sysctls.*"},
    Key{"tmpfs"},
    Key{"tty"},
    Key{"ulimits"},
    Key{"ulimits.*"},
    Key{"ulimits.*.hard"},
    Key{"ulimits.*.soft"},
    Key{"umask", "is ignored: call umask in the entry point"},
    Key{"use_api_socket", kNoCounterpart},
    Key{"user"},
    Key{"userns_mode"},
    Key{"uts"},
    Key{"volume_driver", "is ignored: set driver in the volume's top-level definition"},
    Key{"volumes"},
    Key{"volumes.bind"},
    Key{"volumes.bind.create_host_path", "is ignored: a missing directory is always created", "true"
    },
    Key{"volumes.bind.propagation"},
    Key{"volumes.bind.recursive", kNoCounterpart, "enabled"},
    Key{"volumes.bind.selinux"},
    Key{"volumes.consistency", kNeedless},
    Key{"volumes.image", kNoCounterpart},
    Key{"volumes.read_only"},
    Key{"volumes.source"},
    Key{"volumes.src"},
    Key{"volumes.target"},
    Key{"volumes.tmpfs"},
    Key{"volumes.tmpfs.mode"},
    Key{"volumes.tmpfs.size"},
    Key{"volumes.type"},
    Key{"volumes.volume"},
    Key{"volumes.volume.labels"},
    Key{"volumes.volume.labels.*"},
    Key{"volumes.volume.nocopy"},
    Key{"volumes.volume.subpath"},
    Key{"volumes_from"},
    Key{"working_dir"},
};

constexpr std::array kTopKeys{
    Key{"configs"},
    Key{"configs.*"},
    Key{"configs.*.content"},
    Key{"configs.*.environment"},
    Key{"configs.*.external"},
    Key{"configs.*.external.name"},
    Key{"configs.*.file"},
    Key{"configs.*.labels", kNoCounterpart},
    Key{"configs.*.name", kNeedless},
    Key{"configs.*.template_driver",
        "is ignored: the config's contents become a template in the job"},
    Key{"include"},
    Key{"include.env_file"},
    Key{"include.path"},
    Key{"include.project_directory"},
    Key{"jobs", kStartsWork},
    Key{"models", kNoCounterpart},
    Key{"name"},
    Key{"networks"},
    Key{"networks.*"},
    Key{"networks.*.attachable", kOneNetwork},
    Key{"networks.*.driver", kOneNetwork, "bridge"},
    Key{"networks.*.driver_opts", kOneNetwork},
    Key{"networks.*.enable_ipv4", kOneNetwork, "true"},
    Key{"networks.*.enable_ipv6", kOneNetwork},
    Key{"networks.*.external"},
    Key{"networks.*.external.name"},
    Key{"networks.*.internal"},
    Key{"networks.*.ipam", kOneNetwork},
    Key{"networks.*.labels", kOneNetwork},
    Key{"networks.*.name", kNeedless},
    Key{"secrets"},
    Key{"secrets.*"},
    Key{"secrets.*.driver", kNoCounterpart},
    Key{"secrets.*.driver_opts", kNoCounterpart},
    Key{"secrets.*.environment"},
    Key{"secrets.*.external"},
    Key{"secrets.*.external.name"},
    Key{"secrets.*.file"},
    Key{"secrets.*.labels", kNoCounterpart},
    Key{"secrets.*.name", kNeedless},
    Key{"secrets.*.template_driver", kNoCounterpart},
    Key{"version"},
    Key{"volumes"},
    Key{"volumes.*"},
    Key{"volumes.*.driver"},
    Key{"volumes.*.driver_opts"},
    Key{"volumes.*.driver_opts.*"},
    Key{"volumes.*.external"},
    Key{"volumes.*.external.name"},
    Key{"volumes.*.labels"},
    Key{"volumes.*.labels.*"},
    Key{"volumes.*.name"},
};

std::string joined(std::string_view path, std::string_view name) {
    return path.empty() ? std::string(name) : fmt::format("{}.{}", path, name);
}

/// Checks a file's keys against the table of known keys.
class KeyChecker {
public:
    KeyChecker(Draft& draft, std::span<const Key> keys, std::string who)
        : draft_(draft), keys_(keys), who_(std::move(who)) {}

    /// Checks the keys nested in `node`. `path` has "*" in place of user-defined names.
    void inspect(  // NOLINT(misc-no-recursion): bounded by the reader
        const Node& node,
        const std::string& path,
        const std::string& shown
    ) {
        for (const Node& member : node.items) {
            if (node.kind == Node::Kind::List) {
                inspect(member, path, shown);
            } else if (!member.name.starts_with("x-")) {
                word(member, path, joined(shown, member.name));
            }
        }
    }

    void word(  // NOLINT(misc-no-recursion)
        const Node& node,
        const std::string& above,
        const std::string& shown
    ) {
        const Key* key = find(joined(above, node.name));
        key = key == nullptr ? find(joined(above, "*")) : key;
        if (key == nullptr) {
            draft_.note(
                node,
                "{}unknown compose key \"{}\" is ignored{}",
                who_,
                shown,
                meant(above, node.name)
            );
        } else if (key->left_out.empty()) {
            inspect(node, std::string(key->path), shown);
        } else if (!node.items.empty() || (!node.text.empty() && node.text != key->usual)) {
            if (key->left_out == kNeedless) {
                needless.emplace(key->path);
            } else if (key->left_out == kStartsWork) {
                refusal = draft_.input_error(
                    node,
                    "{}{} starts work that this job would leave out. Make that work a service, or "
                    "a task with a lifecycle block in the job file, and rename the key to x-{}",
                    who_,
                    shown,
                    shown
                );
            } else if (draft_.spread && key->path.starts_with("deploy.placement.")) {
                draft_.note(node, "{}{} is ignored: add a spread or constraint block", who_, shown);
            } else {
                draft_.note(node, "{}{} {}", who_, shown, key->left_out);
            }
        }
    }

    /// Keys that were found and need no equivalent.
    std::set<std::string, std::less<>> needless;
    Result<void> refusal;

private:
    const Key* find(std::string_view path) const {
        const auto at = std::ranges::find(keys_, path, &Key::path);
        return at == keys_.end() ? nullptr : &*at;
    }

    std::string meant(std::string_view above, std::string_view name) const {
        std::vector<std::string_view> known;
        for (const Key& key : keys_) {
            const std::size_t dot = key.path.rfind('.');
            const std::string_view place =
                dot == std::string_view::npos ? "" : key.path.substr(0, dot);
            if (place == above) {
                known.push_back(key.path.substr(place.empty() ? 0 : dot + 1));
            }
        }
        const std::string_view near = hcl::nearest_name(name, known);
        return near.empty() ? "" : fmt::format("; did you mean \"{}\"?", near);
    }

    Draft& draft_;
    std::span<const Key> keys_;
    std::string who_;
};

void note_external_networks(Draft& draft, const Node& service) {
    const Node* networks = service.find("networks");
    const Node* all = draft.project.root.find("networks");
    for (const Node& one : networks == nullptr ? std::vector<Node>{} : networks->items) {
        const Node* defined = all == nullptr ? nullptr : all->find(one.name);
        const Node* external = defined == nullptr ? nullptr : defined->find("external");
        if (external != nullptr && (is_true(external) || external->kind == Node::Kind::Map)) {
            draft.note(
                one,
                "{}: containers of other jobs cannot reach this service through the external "
                "network {}; use a published port",
                service.name,
                one.name
            );
        }
    }
}

}  // namespace

Result<void> check_external_access(const Draft& draft, const Node& service) {
    const Node* all = draft.project.root.find("networks");
    if (all == nullptr || service.find("network_mode") != nullptr) {
        return {};
    }
    const auto internal_key = [&](std::string_view name) -> const Node* {
        const Node* network = all->find(name);
        const Node* key = network != nullptr ? network->find("internal") : nullptr;
        return is_true(key) ? key : nullptr;
    };
    const Node* networks = service.find("networks");
    const Node* key = internal_key("default");
    for (const Node& one : networks == nullptr ? std::vector<Node>{} : networks->items) {
        key = internal_key(one.name);
        if (key == nullptr) {
            break;
        }
    }
    if (key == nullptr) {
        return {};
    }
    return draft.input_error(
        *key,
        "{} is only on internal networks, but a job cannot keep its containers from calling other "
        "machines; to allow those calls, remove `internal`",
        service.name
    );
}

Result<void> check_keys(Draft& draft, const std::vector<Step>& steps) {
    KeyChecker top(draft, kTopKeys, "");
    for (const Node& member : draft.project.root.items) {
        // Only the services that run are checked, below.
        if (member.name != "services" && !member.name.starts_with("x-")) {
            top.word(member, "", member.name);
        }
    }
    NL_TRY_VOID(top.refusal);
    std::set<std::string, std::less<>> needless = std::move(top.needless);
    for (const Step& step : steps) {
        KeyChecker words(draft, kServiceKeys, step.service->name + ": ");
        words.inspect(*step.service, "", "");
        NL_TRY_VOID(words.refusal);
        needless.merge(words.needless);
        note_external_networks(draft, *step.service);
        note_addresses(draft, *step.service);
    }
    if (!needless.empty()) {
        draft.notes.add(
            {}, "these keys are not needed in a job and are ignored: {}", fmt::join(needless, ", ")
        );
    }
    return {};
}

}  // namespace nl::compose
