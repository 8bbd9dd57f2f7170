#include "jobspec/admit.h"

#include "base/letters.h"
#include "jobspec/publish_options.h"
#include "overlay/jobs.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>

namespace nl::jobspec {
namespace {

using model::Constraint;
using model::Job;
using model::Service;
using model::Task;
using model::TaskGroup;

constexpr std::int64_t kDefaultPriority = 50;
constexpr Duration kDefaultKillTimeout = seconds(5);
/// Far more than the 63 characters that a service's name may have in the end.
constexpr std::size_t kSpelledOutBytesMax = 1024;

/// "${JOB}-api" with the names a service may be built of.
void spell_out(std::string& name, const Job& job, const TaskGroup& group, std::string_view task) {
    const std::pair<std::string_view, std::string> known[] = {
        {"${JOB}", job.name},
        {"${TASKGROUP}", group.name},
        {"${TASK}", std::string(task)},
        {"${BASE}", fmt::format("{}-{}-{}", job.name, group.name, task)},
    };
    for (const auto& [reference, value] : known) {
        std::size_t at = 0;
        // The values may contain references too, which would multiply the length in each round.
        while (name.size() <= kSpelledOutBytesMax &&
               (at = name.find(reference, at)) != std::string::npos) {
            name.replace(at, reference.size(), value);
            at += value.size();
        }
    }
}

/// A sidecar or gateway that an earlier admission of this job added.
bool is_proxy(const Task& task) {
    return task.kind.starts_with("connect-") && !task.kind.starts_with("connect-native:");
}

void admit_service(Service& service, const Job& job, const TaskGroup& group, const Task* task) {
    if (task != nullptr && service.task_name.empty()) {
        service.task_name = task->name;
    }
    spell_out(service.name, job, group, task != nullptr ? task->name : "group");
    if (service.provider == "nomad") {
        service.namespace_ = job.namespace_;
    } else if (service.namespace_.empty() && service.provider == "consul") {
        service.namespace_ = "default";
    }
    if (service.connect && service.connect->native && !service.connect->sidecar_service &&
        service.task_name.empty() && group.tasks.size() == 1 && !is_proxy(group.tasks.front())) {
        service.task_name = group.tasks.front().name;
    }
    for (auto& check : service.checks) {
        if (check.name.empty()) {
            check.name = "service: \"" + service.name + "\" check";
        }
        if (check.task_name.empty()) {
            check.task_name = service.task_name;
        }
        if (check.on_update.empty()) {
            check.on_update = "require_healthy";
        }
    }
}

void admit_identity(model::WorkloadIdentity& identity) {
    if (identity.name.empty()) {
        identity.name = "default";
    }
    if (identity.name == "default") {
        identity.audience = {std::string(kDefaultAudience)};
    }
    identity.change_signal = upper_case(identity.change_signal);
}

void admit_networks(std::vector<model::NetworkResource>& networks) {
    for (auto& network : networks) {
        for (auto* ports : {&network.reserved_ports, &network.dynamic_ports}) {
            for (model::Port& port : *ports) {
                if (port.host_network.empty()) {
                    port.host_network = "default";
                }
            }
        }
    }
}

/// A task with a vault block needs an identity for that cluster: its own, or the servers' usual
/// one.
void add_vault_identity(Task& task, const AdmitOptions& options) {
    if (!task.vault) {
        return;
    }
    const std::string cluster = task.vault->cluster.empty() ? "default" : task.vault->cluster;
    const auto usual = options.vault_identities.find(cluster);
    const std::string name = "vault_" + cluster;
    if (usual == options.vault_identities.end() ||
        std::ranges::find(task.identities, name, &model::WorkloadIdentity::name) !=
            task.identities.end()) {
        return;
    }
    task.identities.push_back(usual->second);
    task.identities.back().name = name;
}

void admit_task(Task& task, const Job& job, const TaskGroup& group) {
    for (Service& service : task.services) {
        admit_service(service, job, group, &task);
    }
    if (task.resources) {
        admit_networks(task.resources->networks);
        // A task's share of the disk is its group's business.
        task.resources->disk_mb = 0;
        if (task.resources->numa && task.resources->numa->affinity.empty()) {
            task.resources->numa->affinity = "none";
        }
    }
    if (task.kill_timeout == Duration{}) {
        task.kill_timeout = kDefaultKillTimeout;
    }
    if (task.vault) {
        task.vault->change_signal = upper_case(task.vault->change_signal);
    }
    for (auto& identity : task.identities) {
        admit_identity(identity);
    }
    const auto own = std::ranges::find(task.identities, "default", &model::WorkloadIdentity::name);
    if (own != task.identities.end()) {
        task.identity = *own;
        task.identities.erase(own);
    }
    admit_identity(task.identity.ensure());
}

// ---- implied constraints

enum class Match : unsigned char { Whole, Attribute };

/// Adds the constraint unless there is the same one or, by attribute, one of the job's own that
/// takes its place.
void imply(std::vector<Constraint>& constraints, Match match, Constraint implied) {
    const bool there = std::ranges::any_of(constraints, [&](const Constraint& c) {
        return match == Match::Whole ? c == implied : c.l_target == implied.l_target;
    });
    if (!there) {
        constraints.push_back(std::move(implied));
    }
}

Constraint version_at_least(std::string attribute, std::string_view version) {
    return {
        .l_target = "${attr." + std::move(attribute) + "}",
        .r_target = fmt::format(">= {}", version),
        .operand = "semver"
    };
}

std::string versioned(std::string_view product, const std::string& cluster) {
    return cluster.empty() || cluster == "default" ? fmt::format("{}.version", product)
                                                   : fmt::format("{}.{}.version", product, cluster);
}

void imply_vault(TaskGroup& group) {
    std::map<std::string_view, const Task*> by_name;
    for (const Task& task : group.tasks) {
        if (task.vault) {
            by_name.emplace(task.name, &task);
        }
    }
    for (const auto& [name, task] : by_name) {
        const std::string& cluster = task->vault->cluster;
        const bool other = !cluster.empty() && cluster != "default";
        imply(
            group.constraints,
            Match::Attribute,
            version_at_least(versioned("vault", cluster), other ? "1.11.0" : "0.6.1")
        );
    }
}

/// A node says which providers of secrets it knows.
void imply_secrets(TaskGroup& group) {
    for (const Task& task : group.tasks) {
        for (const auto& secret : task.secrets) {
            if (secret.provider.empty()) {
                continue;
            }
            imply(
                group.constraints,
                Match::Attribute,
                {.l_target = fmt::format("${{attr.plugins.secrets.{}.version}}", secret.provider),
                 .operand = "is_set"}
            );
        }
    }
}

/// Older clients give a task one identity at most.
void imply_identities(TaskGroup& group) {
    const auto of_service = [](const Service& s) { return s.identity.has_value(); };
    const bool wanted =
        std::ranges::any_of(group.services, of_service) ||
        std::ranges::any_of(group.tasks, [&](const Task& t) {
            return !t.identities.empty() || std::ranges::any_of(t.services, of_service);
        });
    if (wanted) {
        imply(group.constraints, Match::Whole, version_at_least("nomad.version", "1.7.0-a"));
    }
}

void imply_signals(TaskGroup& group) {
    std::set<std::string> signals;
    for (const Task& task : group.tasks) {
        if (task.vault && task.vault->change_mode == "signal") {
            signals.insert(task.vault->change_signal);
        }
        if (!task.kill_signal.empty()) {
            signals.insert(task.kill_signal);
        }
        for (const auto& t : task.templates) {
            if (t.change_mode == "signal") {
                signals.insert(t.change_signal);
            }
        }
    }
    if (!signals.empty()) {
        imply(
            group.constraints,
            Match::Whole,
            {.l_target = "${attr.os.signals}",
             .r_target = fmt::format("{}", fmt::join(signals, ",")),
             .operand = "set_contains"}
        );
    }
}

/// What servers of Nomad add for Consul, now and in earlier versions: a job that was copied from
/// such a cluster has it, though nobody wrote it.
bool is_implied_for_consul(const Constraint& c) {
    return c.l_target == "${attr.consul.version}" && c.operand == "semver" &&
           (c.r_target == ">= 1.8.0" || c.r_target == ">= 1.7.0");
}

/// Every node meets this constraint but those of version 0.1.0. Where no Consul is configured they
/// serve these services too, and must stay eligible.
void imply_consul(
    std::vector<Constraint>& constraints,
    const std::vector<Service>& services,
    const AdmitOptions& options
) {
    bool served_here = false;
    bool needed = false;
    for (const Service& s : services) {
        if (s.provider != "consul") {
            continue;
        }
        if (!options.consul && !s.connect) {
            served_here = true;
            continue;
        }
        needed = true;
        imply(
            constraints, Match::Attribute, version_at_least(versioned("consul", s.cluster), "1.8.0")
        );
    }
    if (served_here && !needed) {
        std::erase_if(constraints, is_implied_for_consul);
    }
}

void imply_services(TaskGroup& group, const AdmitOptions& options) {
    bool nomad = false;
    bool nomad_checks = false;
    const auto look = [&](const std::vector<Service>& services) {
        for (const Service& s : services) {
            if (s.provider == "nomad") {
                nomad = true;
                nomad_checks = nomad_checks || !s.checks.empty();
            }
        }
    };
    look(group.services);
    for (const Task& task : group.tasks) {
        look(task.services);
    }
    if (nomad) {
        imply(
            group.constraints,
            Match::Whole,
            {.l_target = "${attr.nomad.service_discovery}", .r_target = "true", .operand = "="}
        );
    }
    if (has_publish_options(group)) {
        imply(group.constraints, Match::Whole, {.l_target = fmt::format("${{attr.{}}}", kPublishOptionsAttribute), .r_target = "true", .operand = "="});
    }
    if (nomad_checks) {
        imply(group.constraints, Match::Whole, version_at_least("nomad.version", "1.4.0"));
    }
    imply_consul(group.constraints, group.services, options);
    for (Task& task : group.tasks) {
        imply_consul(task.constraints, task.services, options);
    }
}

void imply_transparent_proxy(TaskGroup& group) {
    const bool wanted = std::ranges::any_of(group.services, [](const Service& s) {
        return s.connect && s.connect->sidecar_service && s.connect->sidecar_service->proxy &&
               s.connect->sidecar_service->proxy->transparent_proxy;
    });
    if (wanted) {
        imply(
            group.constraints,
            Match::Attribute,
            version_at_least("plugins.cni.version.consul-cni", "1.4.2")
        );
        imply(group.constraints, Match::Attribute, version_at_least("nomad.version", "1.8.0-dev"));
    }
}

/// Returns whether the private network can do the work of all of the group's proxies.
bool needs_no_proxy(const TaskGroup& group) {
    return overlay::gets_address(group) &&
           std::ranges::any_of(group.services, overlay::has_sidecar) &&
           std::ranges::all_of(group.services, [](const Service& s) {
               if (!overlay::has_sidecar(s)) {
                   return !s.connect || !s.connect->gateway;
               }
               const auto& proxy = s.connect->sidecar_service->proxy;
               return !proxy || std::ranges::all_of(proxy->upstreams, overlay::is_supported);
           });
}

/// Removes what this or an earlier admission added for Envoy.
void remove_proxies(TaskGroup& group) {
    std::erase_if(group.tasks, is_proxy);
    std::erase_if(group.networks.front().dynamic_ports, [](const model::Port& port) {
        return port.label.starts_with("connect-proxy-");
    });
    std::erase_if(group.constraints, [](const Constraint& c) {
        return c.l_target == "${attr.plugins.cni.version.consul-cni}";
    });
}

void imply_private_network(TaskGroup& group) {
    if (overlay::requires_network(group)) {
        const std::string attribute = fmt::format("${{attr.{}}}", overlay::kReadyAttribute);
        imply(
            group.constraints,
            Match::Whole,
            {.l_target = attribute, .r_target = "true", .operand = "="}
        );
    }
}

void imply_numa(TaskGroup& group) {
    const bool wanted = std::ranges::any_of(group.tasks, [](const Task& t) {
        return t.resources && t.resources->numa && t.resources->numa->affinity != "none";
    });
    if (wanted) {
        imply(group.constraints, Match::Whole, version_at_least("nomad.version", "1.6.3-dev"));
        imply(
            group.constraints,
            Match::Whole,
            {.l_target = "${attr.kernel.name}", .r_target = "linux", .operand = "="}
        );
    }
}

}  // namespace

void admit(Job& job, const AdmitOptions& options) {
    if (job.priority == 0) {
        job.priority = kDefaultPriority;
    }
    for (TaskGroup& group : job.task_groups) {
        for (Service& service : group.services) {
            admit_service(service, job, group, nullptr);
        }
        admit_connect(group);
        admit_networks(group.networks);
        for (Task& task : group.tasks) {
            add_vault_identity(task, options);
            admit_task(task, job, group);
        }
        imply_identities(group);
        imply_vault(group);
        imply_secrets(group);
        imply_numa(group);
        imply_signals(group);
        imply_services(group, options);
        imply_transparent_proxy(group);
        if (options.private_network && needs_no_proxy(group)) {
            remove_proxies(group);
        }
        imply_private_network(group);
    }
}

}  // namespace nl::jobspec
