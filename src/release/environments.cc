#include "release/environments.h"

#include "base/strings.h"
#include "compose/environment.h"
#include "detect/label.h"
#include "expr/capture_adapter.h"
#include "release/import_record.h"
#include "release/job_parts.h"
#include "release/version_values.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

namespace nl::release {
namespace {

constexpr std::string_view kEnvironmentSeparator = "--";
constexpr std::size_t kEnvironmentNameMax = 30;

/// The other names belong to the databases of an environment.
bool is_environment_name(std::string_view name) {
    return !name.empty() && name == detect::as_label(name, kEnvironmentNameMax) &&
           !name.ends_with("-postgres") && !name.ends_with("-redis");
}

void add_service_claims(const model::Service& service, std::set<std::string>& to) {
    if (!service.name.empty() && !service.name.contains("${")) {
        to.insert("the service name " + service.name);
    }
    for (const model::ServicePublish& publish : service.publish) {
        for (const auto* hosts : {&publish.hosts, &publish.redirect_from}) {
            for (const std::string& host : *hosts) {
                to.insert("the host name " + host);
            }
        }
        if (publish.port > 0) {
            to.insert(fmt::format("the port {}", publish.port));
        }
    }
}

void add_task_claims(
    const model::TaskGroup& group,
    const model::Task& task,
    bool counts_reads,
    std::set<std::string>& to
) {
    for (const TaskMount& mount : mounts_of(group, task)) {
        if ((counts_reads || mount.is_writable) && !compose::is_system_path(mount.source)) {
            to.insert((mount.source.starts_with('/') ? "the path " : "the volume ") + mount.source);
        }
    }
    for (const model::Template& file : task.templates) {
        for (const std::string& path :
             expr::all_captures(file.embedded_tmpl, R"re("(nomad/jobs/[\w~/-]+)")re")) {
            to.insert("the variable " + path);
        }
    }
}

/// Returns what no other job should use too. Data that the job only reads needs `counts_reads`.
std::set<std::string> claims_of(const model::Job& job, bool counts_reads) {
    std::set<std::string> out;
    for (const model::TaskGroup& group : job.task_groups) {
        for (const model::Service* service : services_of(group)) {
            add_service_claims(*service, out);
        }
        for (const model::NetworkResource& network : group.networks) {
            for (const model::Port& port : network.reserved_ports) {
                out.insert(fmt::format("the port {}", port.value));
            }
        }
        for (const model::Task& task : group.tasks) {
            add_task_claims(group, task, counts_reads, out);
        }
    }
    return out;
}

StringMap read_build_arguments(std::string_view record) {
    StringMap out;
    for (const std::string_view entry : strings::split(record, " ")) {
        if (const std::size_t sign = entry.find('='); sign != std::string_view::npos) {
            out[std::string(entry.substr(0, sign))] = entry.substr(sign + 1);
        }
    }
    return out;
}

}  // namespace

Result<std::string> read_environment_name(std::string_view name) {
    if (!is_environment_name(name)) {
        return fail(
            ErrorCode::InvalidArgument,
            "an environment's name must have at most {} lower-case letters, digits and single "
            "dashes, and not end in -postgres or -redis: use one such as staging instead of \"{}\"",
            kEnvironmentNameMax,
            name
        );
    }
    return std::string(name == kProduction ? "" : name);
}

std::string environment_job(std::string_view project, std::string_view environment) {
    return fmt::format(
        "{}{}{}", project, environment.empty() ? "" : kEnvironmentSeparator, environment
    );
}

EnvironmentJob split_environment_job(std::string_view job) {
    const std::size_t at = job.rfind(kEnvironmentSeparator);
    const std::string_view name = at == std::string_view::npos || at == 0
                                      ? ""
                                      : job.substr(at + kEnvironmentSeparator.size());
    if (!is_environment_name(name) || name == kProduction) {
        return {.project = std::string(job)};
    }
    return {std::string(job.substr(0, at)), std::string(name)};
}

detect::DeployOptions options_for_environment(const detect::DeployOptions& production) {
    detect::DeployOptions out{
        .port = production.port,
        .health = production.health,
        .schedule = production.schedule,
        .command = production.command,
        .release = production.release,
        .dockerfile = production.dockerfile,
        .static_root = production.static_root,
        .volumes = production.volumes,
        .databases = production.databases,
        .build_arguments = production.build_arguments,
        .build_secrets = production.build_secrets,
        .compose = production.compose,
        .has_image = production.has_image,
        .spread = production.spread,
        .starts_first = production.starts_first,
        .compose_files = production.compose_files,
        .profiles = production.profiles,
        .image_port = production.image_port,
        .lacks_front_page = production.lacks_front_page
    };
    // The first file is the project itself, whatever it is called.
    if (!out.compose_files.empty()) {
        const auto removed = std::ranges::remove_if(
            out.compose_files.begin() + 1, out.compose_files.end(), compose::names_production
        );
        out.compose_files.erase(removed.begin(), removed.end());
    }
    return out;
}

std::vector<std::string> shared_with_production(
    const model::Job& copy, const Project& project, const std::vector<model::Job>& production
) {
    std::set<std::string> taken;
    for (const model::Job& job : production) {
        taken.merge(claims_of(job, true));
    }
    for (const std::string& volume : project.environment("").volumes) {
        taken.insert("the volume " + volume);
    }
    std::vector<std::string> out;
    std::ranges::set_intersection(claims_of(copy, false), taken, std::back_inserter(out));
    return out;
}

std::string describe_build_arguments(const std::vector<std::string>& builder_flags) {
    constexpr std::string_view kFlag = "--build-arg";
    constexpr std::size_t kDigits = 8;
    StringMap arguments;
    for (std::size_t i = 0; i < builder_flags.size(); ++i) {
        const std::string& flag = builder_flags[i];
        if (!flag.starts_with(kFlag) || (flag == kFlag && i + 1 == builder_flags.size())) {
            continue;
        }
        const std::string argument =
            flag == kFlag ? builder_flags[i + 1] : flag.substr(kFlag.size() + 1);
        arguments[argument.substr(0, argument.find('='))] =
            hash_of_value(argument).substr(0, kDigits);
    }
    return std::string(strings::trim(write_import_record(arguments)));
}

std::vector<std::string> differing_build_arguments(std::string_view one, std::string_view other) {
    return differing_items(read_build_arguments(one), read_build_arguments(other));
}

}  // namespace nl::release
