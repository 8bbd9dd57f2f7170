#include "compose/import.h"

#include "base/letters.h"
#include "base/strings.h"
#include "compose/draft.h"
#include "compose/hcl_text.h"
#include "compose/keys.h"
#include "compose/publishing.h"
#include "compose/services/order.h"
#include "compose/services/service.h"
#include "compose/services/spread.h"
#include "compose/value_parsers.h"
#include "compose/web_port.h"
#include "jobspec/capabilities.h"

#include <algorithm>
#include <set>
#include <span>

namespace nl::compose {
namespace {

/// An allocation's default disk size, and the space to reserve in addition to logs, in MB.
constexpr std::int64_t kDefaultDisk = 300;
constexpr std::int64_t kDiskHeadroom = 200;
/// Many programs crash a few seconds after their start, when they first use a setting or database.
constexpr std::string_view kServiceMinHealthyTime = "7s";

/// Returns the HCL for the host name of a service's own group, or "". The engine's default would
/// not resolve, and programs such as Java's look their own host name up.
std::string hostname_of(const Draft& draft, const Step& step) {
    const std::string given = step.service->text_at("hostname");
    if (!given.empty() || draft.is_swarm || step.service->find("uts") != nullptr) {
        return given.empty() ? "" : hcl_text(given);
    }
    const std::string label = strings::replace_all(step.service->name, "_", "-");
    return step.replicas == 1 ? hcl_text(label)
                              : fmt::format("\"{}-$${{NOMAD_ALLOC_INDEX}}\"", label);
}

void add_ports(const Draft& draft, const std::string& hostname, HclBody& group) {
    if (draft.ports.empty() && !draft.spread) {
        return;
    }
    HclBody& network = group.block("network");
    if (draft.spread) {
        network.set_text("mode", "bridge");
    }
    if (!hostname.empty()) {
        network.set("hostname", hostname);
    }
    for (const PublishedPort& port : draft.ports) {
        HclBody& block = network.block("port", {port.label});
        if (port.host > 0) {
            block.set("static", fmt::format("{}", port.host));
        }
        if (port.inside != port.host) {
            block.set("to", fmt::format("{}", port.inside));
        }
        if (port.loopback) {
            block.set_text("host_network", "loopback");
        } else if (!port.address.empty()) {
            block.set_text("host_network", port.address);
        }
    }
}

/// Adds the group's policies. As in Compose, one failing container does not stop the others, and
/// image pulls may be slow.
void add_policies(const Draft& draft, std::span<const Step> steps, bool overlaps, HclBody& group) {
    const bool ends = std::ranges::all_of(steps, &Step::ends);
    const bool runs_once = std::ranges::all_of(steps, &Step::runs_once);
    if (ends && std::ranges::any_of(steps, &Step::runs_once)) {
        group.block("reschedule").set("attempts", "0");
    }
    HclBody& restart = group.block("restart");
    restart.set("attempts", runs_once ? "0" : ends ? "3" : "10");
    restart.set_text("interval", "5m");
    restart.set_text("delay", "5s");
    restart.set(
        "mode",
        ends             ? "\"fail\""
        : draft.restarts ? "\"delay\" # if one container exits, the others keep running"
                         : "\"until_success\" # a container that exits with 0 is not restarted"
    );
    if (!ends) {
        HclBody& update = group.block("update");
        update.set("healthy_deadline", "\"15m\" # allows time to pull the images");
        update.set_text("progress_deadline", "20m");
        if (draft.builds) {
            set_replacement(update, overlaps, kServiceMinHealthyTime);
            if (overlaps && draft.volumes.empty()) {
                add_spare_instances(group);
            }
        }
    }
    const std::int64_t disk = draft.log_megabytes + kDiskHeadroom;
    const bool stays = draft.builds && draft.needs.volumes;
    if (disk > kDefaultDisk || stays) {
        HclBody& block = group.block("ephemeral_disk");
        block.set("size", fmt::format("{}", std::max(disk, kDefaultDisk)));
        if (stays) {
            block.set("sticky", "true # a new version runs on the node that has the volumes");
        }
    }
}

/// The load balancer has taken over the role of the project's own proxy, and its ports.
void free_balancer_ports(Draft& draft, const Deployment& wanted) {
    for (PublishedPort& port : draft.ports) {
        if (std::ranges::count(wanted.balancer_ports, port.host) > 0) {
            draft.notes.add(
                {},
                "{}: port {} gets a dynamic host port, because the load balancer listens on {}",
                port.service,
                port.inside,
                std::exchange(port.host, 0)
            );
        }
    }
}

/// Must run before the group's ports are written, because a published port need not be static.
Result<HclBody> web_service(Draft& draft, const Deployment& wanted) {
    HclBody out;
    NL_TRY(PublishedPort* const port, choose_web_port(draft, wanted));
    if (port == nullptr) {
        return out;
    }
    std::string name = lower_case(draft.project.name);
    std::ranges::replace_if(name, [](char c) { return c == '_' || c == '.'; }, '-');
    const std::vector<std::string> hosts = !wanted.hosts.empty() || wanted.domain.empty()
                                               ? wanted.hosts
                                               : std::vector{name + "." + wanted.domain};
    if (!hosts.empty()) {
        const std::int64_t former = std::exchange(port->host, 0);
        port->loopback = false;
        draft.notes.add(
            {},
            "Publishing port {} of the service {} as {}{}.",
            port->inside,
            port->service,
            hosts.front(),
            former == 0 || std::ranges::count(wanted.balancer_ports, former) > 0
                ? ""
                : fmt::format(", instead of on the node's port {}", former)
        );
        free_balancer_ports(draft, wanted);
    }
    add_web_service(out, name, port->label, hosts, wanted.health);
    return out;
}

/// Records the builds for `deploy` and returns the job file's header.
std::string describe_builds(const Draft& draft, const std::vector<Step>& steps, Import& out) {
    out.builds = *draft.builds;
    for (const Step& step : steps) {
        const bool is_built =
            std::ranges::count(out.builds, step.service->name, &Build::service) > 0;
        out.services.push_back(step.service->name + (is_built ? " (built)" : ""));
    }
    std::vector<std::string> variables;
    for (const Build& build : out.builds) {
        variables.push_back(build.variable);
    }
    variables.insert(variables.end(), draft.file_variables.begin(), draft.file_variables.end());
    return image_variables_text(variables);
}

void describe_dependencies(const std::vector<Step>& steps, Import& out) {
    for (const Step& step : steps) {
        out.service_names.insert(step.service->name);
        out.settings[step.service->name].has_replicas = step.replicas > 1;
        if (step.ends) {
            out.finite_services.insert(step.service->name);
        }
        const Node* dependencies = step.service->find("depends_on");
        if (dependencies == nullptr) {
            continue;
        }
        for (const Node& one : dependencies->items) {
            if (is_true(one.find("restart"))) {
                out.restarts_with[step.service->name].push_back(one.name);
            }
        }
    }
}

/// Adds a note about the node settings that the job requires.
void note_needs(Draft& draft) {
    DockerRequirements needs = draft.needs;
    needs.volumes = needs.volumes && !(draft.world.allows_volumes && draft.world.allows_volumes());
    if (!needs.volumes && !needs.privileged && needs.capabilities.empty()) {
        return;
    }
    std::string config;
    if (needs.volumes) {
        config += "    volumes {\n      enabled = true\n    }\n";
    }
    if (needs.privileged) {
        config += "    allow_privileged = true\n";
    }
    if (!needs.capabilities.empty()) {
        std::set<std::string, std::less<>> all(
            jobspec::kDefaultTaskCapabilities.begin(), jobspec::kDefaultTaskCapabilities.end()
        );
        all.insert(needs.capabilities.begin(), needs.capabilities.end());
        config += fmt::format("    allow_caps = [\"{}\"]\n", fmt::join(all, "\", \""));
    }
    draft.notes.add(
        {},
        "these containers need additional permissions; add this to the agent configuration of the "
        "nodes:\n\n"
        "plugin \"docker\" {{\n"
        "  config {{\n"
        "{}  }}\n"
        "}}\n",
        config
    );
}

void add_constraints(const Draft& draft, HclBody& group) {
    const DockerRequirements& needs = draft.needs;
    const auto add = [&](const char* what) {
        HclBody& constraint = group.block("constraint");
        // Not escaped, because this reference must be interpolated.
        constraint.set("attribute", fmt::format("\"${{attr.driver.docker.{}.enabled}}\"", what));
        constraint.set_text("value", "true");
    };
    if (needs.volumes) {
        add("volumes");
    }
    if (needs.privileged) {
        add("privileged");
    }
    if (needs.volumes && draft.deployment != nullptr && !draft.deployment->node.empty()) {
        HclBody& constraint = group.block("constraint");
        constraint.set(
            "attribute", "\"${node.unique.name}\" # the node that has the mounted paths"
        );
        constraint.set_text("value", draft.deployment->node);
    }
}

bool is_plain_name(std::string_view name) {
    return !name.empty() && std::ranges::all_of(name, [](char c) {
        return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
               c == '_' || c == '-' || c == '.';
    });
}

Result<void> check_names(const Draft& draft) {
    if (!is_plain_name(draft.project.name)) {
        return fail(
            ErrorCode::InvalidArgument,
            "the project name \"{}\" may contain only letters, digits, \"-\", \"_\" and \".\"",
            draft.project.name
        );
    }
    for (const Node& service : draft.project.root.find("services")->items) {
        if (service.kind != Node::Kind::Map || !is_plain_name(service.name)) {
            return draft.input_error(
                service,
                "invalid service \"{}\": its name may contain only letters, digits, \"-\", \"_\" "
                "and \".\", and its value must be a map with keys such as image",
                service.name
            );
        }
    }
    return {};
}

/// The task of a service that gets a group of its own, and the parts of the draft that it added.
struct SeparateService {
    const Step* step{};
    bool restarts{};
    HclBody task;
    DockerRequirements needs;
    std::map<std::string, CreatedVolume> volumes;
    std::int64_t log_megabytes{};
};

/// Converts each service by itself. Afterwards, the draft has the ports and needs of all of them.
Result<std::vector<SeparateService>> separate_services(
    Draft& draft, const std::vector<Step>& steps
) {
    std::vector<SeparateService> out;
    std::vector<PublishedPort> ports;
    DockerRequirements needs;
    for (const Step& step : steps) {
        SeparateService& one = out.emplace_back();
        NL_TRY(const Step alone, separate_step(draft, step));
        draft.restarts = one.restarts = alone.restarts;
        NL_TRY_VOID(add_service(draft, alone, true, one.task));
        one.step = &step;
        one.needs = std::exchange(draft.needs, {});
        one.volumes = std::exchange(draft.volumes, {});
        one.log_megabytes = std::exchange(draft.log_megabytes, 0);
        std::ranges::move(std::exchange(draft.ports, {}), std::back_inserter(ports));
        needs.volumes = needs.volumes || one.needs.volumes;
        needs.privileged = needs.privileged || one.needs.privileged;
        needs.capabilities.merge(one.needs.capabilities);
    }
    draft.ports = std::move(ports);
    draft.needs = std::move(needs);
    return out;
}

/// Returns the service's `update_config.order`, or null.
const Node* update_order(const Step& step) {
    const Node* deploy = step.service->find("deploy");
    const Node* update = deploy == nullptr ? nullptr : deploy->find("update_config");
    return update == nullptr ? nullptr : update->find("order");
}

/// Returns true if the group's new version starts before the old one stops.
bool versions_overlap(Draft& draft, std::span<const Step> steps, bool is_web) {
    // Any service but the web server may be a worker, a scheduler or a queue, which must not run
    // twice.
    const bool is_possible =
        is_web && std::ranges::count(steps, false, &Step::ends) == 1 && !draft.needs.volumes &&
        std::ranges::all_of(draft.ports, [](const auto& port) { return port.host == 0; });
    // A volume may have a database's files, so sharing it needs the user's word.
    bool is_wanted = draft.volumes.empty();
    for (const Step& step : steps) {
        const Node* order = step.ends ? nullptr : update_order(step);
        is_wanted = order == nullptr ? is_wanted : order->text == "start-first";
        if (order != nullptr && is_wanted && !is_possible) {
            draft.note(
                *order,
                "{}: the old version stops first, because only the web service of `deploy` can run "
                "twice, and only in a group of its own without a fixed port or a path of the node",
                step.service->name
            );
        }
    }
    return is_possible && (is_wanted || draft.deployment->starts_first);
}

/// Adds the draft's ports, policies and volumes to the group that runs `steps`.
void fill_group(
    Draft& draft, std::span<const Step> steps, HclBody web, HclBody tasks, HclBody& group
) {
    const bool overlaps = versions_overlap(draft, steps, !web.empty());
    add_constraints(draft, group);
    add_ports(draft, draft.spread ? hostname_of(draft, steps.front()) : "", group);
    group.append(std::move(web));
    add_policies(draft, steps, overlaps, group);
    for (const auto& [label, volume] : draft.volumes) {
        add_created_volume(group, label, {volume.source, volume.is_shared || overlaps});
    }
    group.append(std::move(tasks));
}

bool sets_replicas(const Node& service) {
    const Node* deploy = service.find("deploy");
    return !service.text_at("scale").empty() ||
           (deploy != nullptr && !deploy->text_at("replicas").empty());
}

/// Adds one group for each service. `web` is null unless a web service is to be published.
Result<void> add_separate_groups(
    Draft& draft, const std::vector<Step>& steps, const Deployment* web, HclBody& job
) {
    NL_TRY(std::vector<SeparateService> services, separate_services(draft, steps));
    NL_TRY_VOID(check_keys(draft, steps));
    note_needs(draft);
    std::map<std::string, HclBody> web_services;
    if (web != nullptr) {
        NL_TRY(const PublishedPort* port, choose_web_port(draft, *web));
        NL_TRY(web_services[port != nullptr ? port->service : ""], web_service(draft, *web));
    }
    std::map<std::string, std::vector<PublishedPort>> ports;
    for (const PublishedPort& port : draft.ports) {
        ports[port.service].push_back(port);
    }
    for (SeparateService& one : services) {
        const Step& step = *one.step;
        const std::string& name = step.service->name;
        draft.ports = ports[name];
        draft.needs = one.needs;
        draft.volumes = one.volumes;
        draft.log_megabytes = one.log_megabytes;
        draft.restarts = one.restarts;
        NL_TRY_VOID(check_static_ports(draft, step));
        HclBody& group = job.block("group", {name});
        // Without a count, `deploy` keeps that of `job scale`.
        if (draft.deployment == nullptr || sets_replicas(*step.service)) {
            group.set("count", std::to_string(step.replicas));
        }
        if (step.ends) {
            group.set_text("type", "batch");
        }
        if (!step.after.empty()) {
            group.set("after", step.after);
        }
        fill_group(draft, {&step, 1}, std::move(web_services[name]), std::move(one.task), group);
    }
    return {};
}

/// Adds one group that has all services.
Result<void> add_shared_group(
    Draft& draft, const std::vector<Step>& steps, const Deployment* web, HclBody& job
) {
    draft.restarts = std::ranges::any_of(steps, &Step::restarts);
    const bool is_alone = steps.size() == 1 && steps.front().replicas == 1;
    HclBody tasks;
    for (const Step& step : steps) {
        NL_TRY_VOID(add_service(draft, step, is_alone, tasks));
    }
    NL_TRY_VOID(check_keys(draft, steps));
    note_needs(draft);
    NL_TRY(HclBody service, web != nullptr ? web_service(draft, *web) : HclBody());
    fill_group(
        draft, steps, std::move(service), std::move(tasks), job.block("group", {draft.project.name})
    );
    return {};
}

}  // namespace

Result<Import> import_project(const Request& request, const World& world) {
    Notes notes;
    NL_TRY(const Project project, load_project(request, world, notes));
    Draft draft{
        .project = project,
        .world = world,
        .notes = notes,
        .restarts = false,
        .ports = {},
        .needs = {},
        .log_megabytes = 0,
        .secrets = {},
        .builds = request.deploy ? std::optional(std::vector<Build>()) : std::nullopt,
        .spread = request.spread || (request.deploy && request.deploy->separates_services),
        .is_swarm = request.spread,
        .deployment = request.deploy ? &*request.deploy : nullptr
    };
    NL_TRY_VOID(check_names(draft));
    const std::set<std::string, std::less<>> once(request.once.begin(), request.once.end());
    for (const std::string& name : once) {
        if (project.root.find("services")->find(name) == nullptr) {
            return fail(ErrorCode::InvalidArgument, "unknown service \"{}\" in -once", name);
        }
    }
    NL_TRY(const std::vector<Step> steps, order_services(draft, project.profiles, once));
    if (steps.empty()) {
        return fail(
            ErrorCode::InvalidArgument,
            "{}: every service belongs to a profile: select one with -profile",
            project.sources.front().name
        );
    }
    const bool ends = std::ranges::all_of(steps, &Step::ends);
    for (const Step& step : steps) {
        if (step.ends) {
            draft.finite_services.insert(step.service);
        }
        NL_TRY_VOID(check_external_access(draft, *step.service));
        // The default of the nodes' max_kill_timeout.
        constexpr Duration kBatchGracePeriodMax = seconds(30);
        if (const Node* grace = step.service->find("stop_grace_period");
            ends && grace != nullptr && read_duration(grace->text) > kBatchGracePeriodMax) {
            return draft.input_error(
                *grace,
                "{}: stop_grace_period may be at most 30s if all services run to completion; for "
                "more, set kill_timeout in the job file, and max_kill_timeout on the nodes",
                step.service->name
            );
        }
    }
    HclBody file;
    file.comment(fmt::format("Generated from {}.", project.sources.front().name));
    HclBody& job = file.block("job", {project.name});
    if (ends) {
        job.set_text("type", "batch");
    }
    const Deployment* web = request.deploy && !ends ? &*request.deploy : nullptr;
    NL_TRY_VOID(
        draft.spread ? add_separate_groups(draft, steps, web, job)
                     : add_shared_group(draft, steps, web, job)
    );

    Import out{project.name, "", notes.lines(project.sources), draft.secrets};
    out.node_paths = draft.node_paths;
    out.missing_paths = draft.missing_paths;
    out.valueless_variables = project.valueless_variables;
    out.port_addresses = draft.port_addresses;
    out.settings = draft.settings;
    out.has_separate_groups = draft.spread;
    describe_dependencies(steps, out);
    const std::string head = request.deploy ? describe_builds(draft, steps, out) : "";
    NL_TRY(out.job, formatted_job_file(head + file.str(), project.sources.front().name));
    return out;
}

}  // namespace nl::compose
