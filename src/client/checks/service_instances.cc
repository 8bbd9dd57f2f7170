#include "client/checks/service_instances.h"

#include "base/bytes.h"
#include "client/checks/service_routes.h"
#include "overlay/jobs.h"

#include <algorithm>
#include <charconv>
#include <optional>
#include <utility>

namespace nl::client {
namespace {

struct Endpoint {
    std::string address;
    std::int64_t port{};
};

std::optional<std::int64_t> as_number(std::string_view text) {
    std::int64_t value = 0;
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value);
    if (error != std::errc{} || end != text.data() + text.size() || text.empty()) {
        return std::nullopt;
    }
    return value;
}

std::string host_address(const ServiceInputs& in) {
    if (in.alloc.allocated_resources && in.alloc.allocated_resources->shared) {
        for (const auto& network : in.alloc.allocated_resources->shared->networks) {
            if (!network.ip.empty()) {
                return network.ip;
            }
        }
    }
    if (in.node.node_resources) {
        for (const auto& network : in.node.node_resources->networks) {
            if (!network.ip.empty()) {
                return network.ip;
            }
        }
    }
    const auto at = in.node.attributes.find("unique.network.ip-address");
    return at == in.node.attributes.end() ? "127.0.0.1" : at->second;
}

/// A port that the scheduler gave the group, or the task itself as older jobs ask for it.
std::optional<model::AllocatedPortMapping> find_port(
    const ServiceInputs& in, const std::string& label
) {
    if (label.empty() || !in.alloc.allocated_resources) {
        return std::nullopt;
    }
    const model::AllocatedResources& given = *in.alloc.allocated_resources;
    if (given.shared) {
        for (const model::AllocatedPortMapping& port : given.shared->ports) {
            if (port.label == label) {
                return port;
            }
        }
    }
    if (const auto task = given.tasks.find(in.task); task != given.tasks.end()) {
        for (const model::NetworkResource& network : task->second.networks) {
            for (const auto* ports : {&network.reserved_ports, &network.dynamic_ports}) {
                for (const model::Port& port : *ports) {
                    if (port.label == label) {
                        return model::AllocatedPortMapping{
                            port.label, port.value, port.to, network.ip
                        };
                    }
                }
            }
        }
    }
    return std::nullopt;
}

std::unexpected<Error> unknown_port(const std::string& label) {
    return fail(ErrorCode::InvalidArgument, "invalid port \"{}\": port label not found", label);
}

/// `address` inside the task's or the allocation's own network.
Result<Endpoint> inside(
    const ServiceInputs& in, const std::string& address, const std::string& label
) {
    if (label.empty()) {
        return Endpoint{address, 0};
    }
    if (const auto port = find_port(in, label)) {
        return Endpoint{address, port->to > 0 ? port->to : port->value};
    }
    if (const auto at = in.driver_network.port_map.find(label);
        at != in.driver_network.port_map.end()) {
        return Endpoint{address, at->second};
    }
    if (const auto number = as_number(label)) {
        return Endpoint{address, *number};
    }
    return unknown_port(label);
}

/// Source: Nomad's documentation of service.address_mode and service.address.
Result<Endpoint> endpoint(
    const ServiceInputs& in,
    const std::string& mode,
    const std::string& label,
    const std::string& own_address
) {
    if (mode == "alloc" || mode == "alloc_ipv6") {
        const std::string* address = in.network == nullptr ? nullptr
                                     : mode == "alloc"     ? &in.network->address
                                                           : &in.network->address_ipv6;
        if (address == nullptr || address->empty()) {
            return fail(
                ErrorCode::FailedPrecondition,
                "cannot use address_mode = \"{}\": no allocation network status reported",
                mode
            );
        }
        return inside(in, *address, label);
    }
    const bool by_driver = mode == "driver" || (mode == "auto" && in.driver_network.advertise);
    if (own_address.empty() && by_driver) {
        if (!in.driver_network.ip.empty()) {
            return inside(in, in.driver_network.ip, label);
        }
        if (in.network != nullptr && !in.network->address.empty()) {
            return inside(in, in.network->address, label);
        }
    }
    const auto port = find_port(in, label);
    const std::string address = !own_address.empty()             ? own_address
                                : port && !port->host_ip.empty() ? port->host_ip
                                                                 : host_address(in);
    if (label.empty()) {
        return Endpoint{address, 0};
    }
    if (port) {
        return Endpoint{address, port->value};
    }
    if (const auto number = as_number(label)) {
        return Endpoint{address, *number};
    }
    return unknown_port(label);
}

/// Returns whether the service's port is a number that none of the group's host ports has.
bool is_unmapped_number(
    const ServiceInputs& in, const model::Service& service, const std::string& label
) {
    const auto number = as_number(label);
    const auto& resources = in.alloc.allocated_resources;
    return number && !find_port(in, label) &&
           (service.address_mode.empty() || service.address_mode == "auto") &&
           (!resources || !resources->shared ||
            std::ranges::count(
                resources->shared->ports, *number, &model::AllocatedPortMapping::value
            ) == 0);
}

/// Registers the instance's endpoint on the private network, if it has one. That also becomes its
/// main endpoint if the service has no open host port.
void add_private_endpoint(
    const ServiceInputs& in,
    const model::Service& service,
    const std::string& label,
    model::ServiceRegistration& instance
) {
    // Such a container is outside the allocation's network namespace.
    const bool has_own_network = std::ranges::any_of(in.group.tasks, [&](const model::Task& task) {
        return (in.task.empty() || task.name == in.task) && task.driver == "docker" &&
               task.config.contains("network_mode");
    });
    if (in.network == nullptr || in.network->private_address.empty() || !service.address.empty() ||
        has_own_network) {
        return;
    }
    const auto at = inside(in, in.network->private_address, label);
    if (!at) {
        return;
    }
    const std::int64_t local_port = overlay::local_service_port(service);
    instance.private_address = at->address;
    instance.private_port = local_port != 0 ? local_port : at->port;
    if (!service.allow.empty() || is_unmapped_number(in, service, label)) {
        instance.address = instance.private_address;
        instance.port = instance.private_port;
    }
}

CheckSpec check_spec(
    const ServiceInputs& in,
    const model::Service& service,
    const model::ServiceCheck& check,
    const model::ServiceRegistration& instance
) {
    CheckSpec out;
    out.service_id = instance.id;
    out.group = in.alloc.name;
    out.task = in.task;
    out.service = instance.service_name;
    out.name = check.name.empty() ? fmt::format("service: \"{}\" check", instance.service_name)
                                  : in.env.expand(check.name);
    out.type = in.env.expand(check.type);
    out.path = in.env.expand(check.path);
    out.protocol = in.env.expand(check.protocol);
    out.method = check.method.empty() ? "GET" : in.env.expand(check.method);
    out.body = in.env.expand(check.body);
    for (const auto& [key, values] : check.header) {
        auto& to = out.headers[in.env.expand(key)];
        for (const std::string& value : values) {
            to.push_back(in.env.expand(value));
        }
    }
    out.grpc_service = in.env.expand(check.grpc_service);
    out.tls = out.protocol == "https" || check.grpc_use_tls;
    out.tls_skip_verify = check.tls_skip_verify;
    out.tls_server_name = in.env.expand(check.tls_server_name);
    out.command = in.env.expand(check.command);
    for (const std::string& arg : check.args) {
        out.args.push_back(in.env.expand(arg));
    }
    out.interval = check.interval.ns > 0 ? check.interval : seconds(10);
    out.timeout = check.timeout.ns > 0 ? check.timeout : seconds(1);
    out.initial_status = in.env.expand(check.initial_status);
    const std::string& on_update = check.on_update.empty() ? service.on_update : check.on_update;
    out.readiness = on_update == "ignore";
    if (const auto& restart = check.check_restart ? check.check_restart : service.check_restart) {
        out.restart_limit = restart->limit;
        out.restart_grace = restart->grace;
        out.restart_ignores_warnings = restart->ignore_warnings;
    }
    out.update_ignores_warnings = on_update == "ignore_warnings";
    out.success_before_passing = check.success_before_passing;
    out.failures_before_critical = check.failures_before_critical;
    out.restart_task = !in.task.empty()           ? in.task
                       : !check.task_name.empty() ? check.task_name
                                                  : service.task_name;
    out.id = fmt::format(
        "{:08x}{:08x}",
        crc32c(instance.id + "\n" + out.name + "\n" + out.type),
        crc32c(out.path + "\n" + check.port_label + "\n" + out.name, 0x9e3779b9U)
    );
    return out;
}

}  // namespace

ServiceInstances service_instances(const ServiceInputs& in) {
    ServiceInstances out;
    const bool canary = in.alloc.deployment_status && in.alloc.deployment_status->canary;
    for (const model::Service& service : in.services) {
        model::ServiceRegistration instance;
        instance.service_name = in.env.expand(service.name);
        const std::string label = in.env.expand(service.port_label);
        instance.id = fmt::format(
            "_nomad-task-{}-{}-{}-{}",
            in.alloc.id.str(),
            in.task.empty() ? "group-" + in.group.name : in.task,
            instance.service_name,
            label
        );
        instance.namespace_ = in.alloc.namespace_;
        instance.node_id = in.node.id;
        instance.datacenter = in.node.datacenter;
        instance.job_id = in.alloc.job_id;
        instance.alloc_id = in.alloc.id;
        const auto& tags =
            canary && !service.canary_tags.empty() ? service.canary_tags : service.tags;
        for (const std::string& tag : tags) {
            instance.tags.push_back(in.env.expand(tag));
        }
        // A canary with tags of its own has only those.
        if (!canary || service.canary_tags.empty()) {
            add_routes(in, service, instance);
        }
        const std::string mode = service.address_mode.empty() ? "auto" : service.address_mode;
        const std::string own_address = in.env.expand(service.address);
        auto at = endpoint(in, mode, label, own_address);
        if (!at) {
            out.problems.push_back(fmt::format(
                "service \"{}\" cannot be registered: {}", instance.service_name, at.error().message
            ));
            continue;
        }
        instance.address = std::move(at->address);
        instance.port = at->port;
        add_private_endpoint(in, service, label, instance);
        for (const model::ServiceCheck& check : service.checks) {
            CheckSpec spec = check_spec(in, service, check, instance);
            const std::string check_label =
                check.port_label.empty() ? label : in.env.expand(check.port_label);
            // Without a wish of its own a check asks where the service is offered.
            const bool as_service = check.address_mode.empty() || check.address_mode == "auto";
            auto target = endpoint(
                in,
                as_service ? mode : check.address_mode,
                check_label,
                as_service ? own_address : ""
            );
            spec.is_private =
                !instance.private_address.empty() &&
                (instance.address == instance.private_address || overlay::has_sidecar(service));
            if (spec.is_private) {
                // The port of an exposed check is the proxy's, which leads to the service.
                target =
                    check.expose || check_label == label
                        ? Result<Endpoint>(Endpoint{instance.private_address, instance.private_port}
                          )
                        : inside(in, instance.private_address, check_label);
            }
            const auto mapped = find_port(in, check_label);
            if (const auto direct = inside(in, instance.private_address, check_label);
                direct && !spec.is_private && target && mapped &&
                target->address == (mapped->host_ip.empty() ? host_address(in) : mapped->host_ip)) {
                spec.private_address = direct->address;
                spec.private_port = direct->port;
            }
            if (!target) {
                out.problems.push_back(fmt::format(
                    "cannot create check \"{}\" of service \"{}\": {}",
                    spec.name,
                    instance.service_name,
                    target.error().message
                ));
                continue;
            }
            spec.address = std::move(target->address);
            spec.port = target->port;
            out.checks.push_back(std::move(spec));
        }
        out.registrations.push_back(std::move(instance));
    }
    return out;
}

}  // namespace nl::client
