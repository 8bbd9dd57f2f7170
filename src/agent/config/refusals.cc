#include "agent/config/refusals.h"

#include "agent/config/addresses/addresses.h"
#include "agent/config/client_options.h"
#include "agent/config/owner_rule.h"
#include "agent/config/value_options.h"
#include "base/letters.h"
#include "drivers/engine/options/privileges.h"
#include "drivers/oci/allowed_devices.h"
#include "drivers/oci/capabilities.h"
#include "drivers/oci/oci_root.h"
#include "io/files.h"
#include "io/mount_table.h"
#include "wire/value_json.h"

#include <fmt/ranges.h>

#include <algorithm>
#include <filesystem>
#include <functional>
#include <set>

namespace nl::agent {
namespace {

namespace need = api::need;

std::string hcl_list(const std::set<std::string>& values) {
    return wire::write_json(Value::List(values.begin(), values.end()));
}

class Refusals {
public:
    Refusals(const Config& config, const RefusalFacts& facts) : config_(config), facts_(facts) {}

    std::vector<model::NodeProblem> list() && {
        check_access();
        if (config_.client && config_.client->enabled.value_or(false)) {
            check_credentials();
            check_config_files();
            check_encryption();
            check_dropped_users();
            add("store",
                find(need::kStore),
                "be refused when their tokens register them again, because they mount the "
                "cluster's "
                "backups. Give them another volume, or register them with a management token",
                "");
            // The strict rules refuse the rest by the owner's choice.
            if (!strict_hardening(config_)) {
                check_variables();
                check_engine("docker", "");
                check_engine("podman", "nomad-driver-podman");
                check_engine("containerd", "containerd-driver");
            }
        }
        return std::move(out_);
    }

private:
    struct Found {
        std::set<std::string> values;
        std::set<std::string> jobs;
    };
    using Test = std::function<bool(const std::string&)>;

    Found find(std::string_view kind, const Test& is_refused = nullptr) const {
        Found out;
        if (const auto at = facts_.needs.kinds.find(std::string(kind));
            at != facts_.needs.kinds.end()) {
            for (const auto& [value, jobs] : at->second) {
                if (!is_refused || is_refused(value)) {
                    out.values.insert(value);
                    out.jobs.insert(jobs.begin(), jobs.end());
                }
            }
        }
        return out;
    }

    void add(std::string_view name, std::string_view message, std::string lines) {
        out_.push_back(
            {fmt::format("default-{}", name), std::string(message), std::move(lines), true}
        );
    }

    void add(std::string_view name, const Found& found, std::string_view what, std::string lines) {
        if (!found.values.empty()) {
            const std::string jobs =
                found.jobs.empty() ? "" : fmt::format(", such as {},", fmt::join(found.jobs, ", "));
            add(name, fmt::format("Registered jobs{} would {}.", jobs, what), std::move(lines));
        }
    }

    static std::string client_option(std::string_view name, std::string_view value) {
        return fmt::format("client {{\n  options = {{\n    \"{}\" = \"{}\"\n  }}\n}}", name, value);
    }

    void check_access() {
        if (!needs_owner_rule(config_)) {
            return;
        }
        const auto addresses = resolve_addresses(config_, read_interfaces()).value_or(Addresses());
        const bool has_open_port = config_.server && config_.server->enabled.value_or(false) &&
                                   !is_loopback_ip(host_of(addresses.rpc)) &&
                                   !(config_.tls && config_.tls->rpc.value_or(false));
        const auto is_reachable = [](const std::string& address) {
            return !address.starts_with("unix://") && !is_loopback_ip(host_of(address));
        };
        constexpr const char* kLines =
            "acl {\n  enabled = false # or true, and then run: nomad-lite acl bootstrap\n}";
        if (facts_.is_upgrade || has_open_port ||
            std::ranges::any_of(addresses.http, is_reachable)) {
            add("access",
                "Without access control, the agent refuses other machines and accounts, and limits "
                "each task to what its identity allows.",
                kLines);
        } else {
            add("access",
                find(need::kTaskApi),
                "be limited to what their identities allow in the API",
                kLines);
        }
    }

    void check_credentials() {
        const StringMap& options = config_.client->options;
        if (options.contains(drivers::kNodeCredentialsOption) || strict_hardening(config_)) {
            return;
        }
        drivers::ArtifactOptions logins;
        const auto denied = options.find("fingerprint.denylist");
        drivers::add_node_logins(
            logins, facts_.environment, denied == options.end() ? "" : denied->second
        );
        const std::string given =
            text_option(config_.client->artifact, "set_environment_variables");
        const auto has_them = [&](const std::string& kind) {
            const auto has_key = [&](const char* name) {
                return io::exists(logins.ssh_folder + name);
            };
            return kind == "ssh"
                       ? has_key("/id_ed25519") || has_key("/id_ecdsa") || has_key("/id_rsa")
                   : kind == "gcs" ? !logins.google_metadata.empty() && !given.contains("GOOGLE_")
                   : kind == "s3"
                       ? !logins.aws_metadata.empty() && !given.contains("AWS_ACCESS_KEY_ID")
                       : !given.contains("AWS_SHARED_CREDENTIALS_FILE");
        };
        add("credentials",
            find(need::kCredentials, has_them),
            "download without this machine's SSH keys and cloud credentials",
            client_option(drivers::kNodeCredentialsOption, "true"));
    }

    void check_config_files() {
        const StringMap& written = config_.client->chroot_env;
        if (std::ranges::any_of(written, [](const auto& entry) {
                return entry.first.starts_with("/etc/nomad.d");
            })) {
            return;
        }
        std::string lines = "client {\n  chroot_env {\n";
        for (const auto& [from, to] : written.empty() ? drivers::default_chroot() : StringMap()) {
            lines += fmt::format("    \"{}\" = \"{}\"\n", from, to);
        }
        add("config-files",
            find(need::kConfigFiles),
            "find /etc/nomad.d empty",
            lines + "    \"/etc/nomad.d\" = \"/etc/nomad.d\"\n  }\n}");
    }

    void check_dropped_users() {
        std::set<std::string> all(std::from_range, dropped_users(config_.client->options));
        if (!std::ranges::includes(all, facts_.dropped_users)) {
            all.insert_range(facts_.dropped_users);
            add("dropped-users",
                fmt::format(
                    "Running raw_exec tasks have changed to the accounts {}, which may not open "
                    "their tasks' files.",
                    fmt::join(facts_.dropped_users, ", ")
                ),
                client_option(kDroppedUsersOption, fmt::format("{}", fmt::join(all, ","))));
        }
    }

    void check_encryption() {
        if (!config_.client->publish.contains("require_encryption") && facts_.is_upgrade &&
            std::ranges::count(facts_.problems, "clear-text", &model::NodeProblem::name) > 0) {
            add("clear-text",
                "The load balancer would send no requests to the nodes that the private network "
                "does not reach. `nomad-lite network status` names them.",
                "client {\n  publish {\n    require_encryption = false\n  }\n}");
        }
    }

    void check_variables() {
        const StringMap& options = config_.client->options;
        const StringMap shared = shared_host_environment(options, false, facts_.environment);
        // A shell sets these itself.
        const std::set<std::string> own{
            "USER", "LOGNAME", "SHELL", "PWD", "OLDPWD", "SHLVL", "HOSTNAME", "TERM", "_"
        };
        StringMap withheld = task_host_environment(options, facts_.environment);
        std::erase_if(withheld, [&](const auto& one) {
            return shared.contains(one.first) || own.contains(one.first);
        });
        Found found =
            find(need::kVariable, [&](const std::string& name) { return withheld.contains(name); });
        // Programs use a proxy although their jobs do not name it.
        const Found any = options.contains("env.allowlist") ? Found() : find(need::kVariable);
        for (const auto& [name, value] : any.values.empty() ? StringMap() : withheld) {
            if (lower_case(name).ends_with("_proxy")) {
                found.values.insert(name);
                found.jobs = found.jobs.empty() ? any.jobs : found.jobs;
            }
        }
        std::set<std::string> all = found.values;
        if (const auto at = options.find("env.allowlist"); at != options.end()) {
            const std::vector<std::string> listed = split_list(at->second);
            all.insert(listed.begin(), listed.end());
        }
        add("variables",
            found,
            fmt::format("not inherit the agent's variables {}", fmt::join(found.values, ", ")),
            client_option("env.allowlist", fmt::format("{}", fmt::join(all, ","))));
    }

    /// `nomads` is the name of Nomad's plugin for the driver, whose defaults allow more than ours.
    void check_engine(const std::string& driver, const std::string& nomads) {
        const bool is_nomads = config_.plugin.contains(nomads) &&
                               (driver == "podman" || !config_.plugin.contains(driver));
        const std::string name = is_nomads ? nomads : driver;
        const ValueMap block =
            config_.plugin.contains(name) ? config_.plugin.at(name).config : ValueMap();
        const auto needs = [&](std::string_view kind, const Test& is_refused = nullptr) {
            return find(fmt::format("{} {}", kind, driver), is_refused);
        };
        const auto refuse = [&](const char* option,
                                const Found& found,
                                const std::string& what,
                                const std::string& line) {
            if (option == std::string_view("volumes")
                    ? !block_option(block, option).contains("enabled")
                    : !block.contains(option)) {
                add(fmt::format("{}-{}", driver, option),
                    found,
                    "be refused " + what,
                    fmt::format("plugin \"{}\" {{\n  config {{\n    {}\n  }}\n}}", name, line));
            }
        };
        const auto listed = [](const Found& found) {
            return fmt::format("{}", fmt::join(found.values, ", "));
        };
        const bool is_privileged = flag_option(block, "allow_privileged", false);
        if (is_nomads) {
            refuse(
                "allow_privileged",
                needs(need::kPrivileged),
                "privileged containers",
                "allow_privileged = true"
            );
            refuse(
                "volumes",
                needs(need::kHostPath),
                "this machine's files",
                "volumes { enabled = true }"
            );
            const std::vector<std::string> usual = drivers::default_capabilities();
            const Found added = needs(need::kCapability, [&](const std::string& one) {
                return std::ranges::count(usual, drivers::capability_name(one)) == 0 &&
                       (driver == "podman" || !is_privileged);
            });
            std::set<std::string> all(usual.begin(), usual.end());
            std::ranges::transform(
                added.values, std::inserter(all, all.end()), drivers::capability_name
            );
            refuse(
                "allow_caps",
                added,
                "the capabilities " + listed(added),
                "allow_caps = " + hcl_list(all)
            );
        }
        const auto flag = config_.client->options.find("docker.privileged.enabled");
        if (is_privileged || (driver == "docker" && flag != config_.client->options.end() &&
                              flag->second == "true")) {
            return;
        }
        // The setting replaces the default list, and 0.7.0 compares it with real paths.
        std::set<std::string> devices;
        for (const std::string& path : needs(need::kDevice).values) {
            std::error_code error;
            devices.insert({path, std::filesystem::weakly_canonical(path, error).string()});
        }
        const Found unusual = needs(need::kDevice, [](const std::string& path) {
            return !drivers::allowed_device(path, std::nullopt);
        });
        refuse(
            "allow_devices",
            unusual,
            "the devices " + listed(unusual),
            "allow_devices = " + hcl_list(devices)
        );
        const Found weaker = needs(need::kSecurityOption, drivers::weakens_confinement);
        refuse(
            "allow_security_opts",
            weaker,
            "the security options " + listed(weaker),
            "allow_security_opts = " + hcl_list(needs(need::kSecurityOption).values)
        );
    }

    const Config& config_;
    const RefusalFacts& facts_;
    std::vector<model::NodeProblem> out_;
};

}  // namespace

std::vector<model::NodeProblem> default_refusals(const Config& config, const RefusalFacts& facts) {
    return Refusals(config, facts).list();
}

std::vector<std::string> upgrade_notices(const Config& config, const api::JobNeeds& needs) {
    std::vector<std::string> out;
    const auto add = [&](std::string_view kind, std::string_view change) {
        const auto found = needs.kinds.find(std::string(kind));
        if (found == needs.kinds.end() || !config.client) {
            return;
        }
        for (const auto& [name, jobs] : found->second) {
            const auto volume = config.client->host_volume.find(name);
            if (volume == config.client->host_volume.end() ||
                io::has_local_data(volume->second.path.value_or(""))) {
                out.push_back(fmt::format(
                    "The services that write the volume \"{}\"{} {}, set access_mode = "
                    "\"single-node-multi-writer\" in the job's volume block.",
                    name,
                    jobs.empty() ? "" : fmt::format(", such as {},", fmt::join(jobs, ", ")),
                    change
                ));
            }
        }
    };
    add(need::kStaticVolume,
        "will stay on the node where they run, and wait while it is drained or down. If any "
        "node's volume will do");
    add(need::kCanaryVolume,
        "will be updated without canaries, and a changed job file with a canary will be refused. "
        "Remove it, or, if two versions may share the files");
    if (const auto sites = needs.kinds.find(std::string(need::kProtectedPort));
        sites != needs.kinds.end() && config.client) {
        const std::vector<std::string>& jobs = sites->second.begin()->second;
        out.push_back(fmt::format(
            "Other machines will reach the sites with basic_auth or allow_ips{} only through a "
            "load "
            "balancer or the private network. If one calls an instance directly, give the port a "
            "static number first.",
            jobs.empty() ? "" : fmt::format(", such as {},", fmt::join(jobs, ", "))
        ));
    }
    // Only the accounts of running processes can be listed, so a nightly job would go unnoticed.
    if (config.client && config.plugin.contains("raw_exec") &&
        !config.client->options.contains(kDroppedUsersOption)) {
        out.push_back(fmt::format(
            "If a raw_exec task changes to another account, as with runuser, that account needs an "
            "entry in the client option {} to read the task's files.",
            kDroppedUsersOption
        ));
    }
    for (const char* name : {"nomad-driver-podman", "containerd-driver"}) {
        if (config.plugin.contains(name) && !config.plugin.at(name).config.contains("allow_caps")) {
            out.push_back(fmt::format(
                "New containers of {} will lack the capability net_raw, which ping may need, "
                "unless "
                "allow_caps lists it.",
                name
            ));
        }
    }
    return out;
}

}  // namespace nl::agent
