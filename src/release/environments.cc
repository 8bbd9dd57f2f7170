#include "release/environments.h"

#include "base/strings.h"
#include "base/value_access.h"
#include "compose/environment.h"
#include "detect/label.h"
#include "expr/capture_adapter.h"
#include "release/import_record.h"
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

/// A block of a driver's options is a map or a list, depending on the client that submitted it.
Value::List blocks_at(const Value& config, const char* key) {
    const Value& found = value_or_null_at(config, {key});
    return found.as_map() != nullptr ? Value::List(1, found) : list_at(config, {key});
}

void add_written_source(const std::string& source, std::set<std::string>& to) {
    if (!source.starts_with('/')) {
        to.insert("the volume " + source);
    } else if (!compose::is_system_path(source)) {
        to.insert("the path " + source);
    }
}

void add_service_claims(const Value& owner, std::set<std::string>& to) {
    for (const Value& service : list_at(owner, {"Services"})) {
        if (const std::string name = text_at(service, {"Name"});
            !name.empty() && !name.contains("${")) {
            to.insert("the service name " + name);
        }
        for (const Value& publish : list_at(service, {"Publish"})) {
            for (const char* key : {"Hosts", "RedirectFrom"}) {
                for (const std::string& host : text_list_at(publish, {key})) {
                    to.insert("the host name " + host);
                }
            }
            if (const std::int64_t port = int_at(publish, {"Port"}); port > 0) {
                to.insert(fmt::format("the port {}", port));
            }
        }
    }
}

void add_mount_claims(const Value& task, bool counts_reads, std::set<std::string>& to) {
    const Value& config = value_or_null_at(task, {"Config"});
    for (const Value& mount : blocks_at(config, "mount")) {
        const std::string source = text_at(mount, {"source"});
        if (!source.empty() && (counts_reads || !flag_at(mount, {"readonly"}))) {
            add_written_source(source, to);
        }
    }
    for (const std::string& mount : text_list_at(config, {"volumes"})) {
        const bool is_read_only = expr::contains_match(mount, R"(:[^:]*:(.*,)?ro(,|\z))");
        if (mount.starts_with('/') && (counts_reads || !is_read_only)) {
            add_written_source(mount.substr(0, mount.find(':')), to);
        }
    }
}

bool writes_to_volume(const Value& group, const std::string& label) {
    return std::ranges::any_of(list_at(group, {"Tasks"}), [&](const Value& task) {
        return std::ranges::any_of(list_at(task, {"VolumeMounts"}), [&](const Value& mount) {
            return text_at(mount, {"Volume"}) == label && !flag_at(mount, {"ReadOnly"});
        });
    });
}

/// Returns what no other job should use too. Data that the job only reads needs `counts_reads`.
std::set<std::string> claims_of(const Value& job, bool counts_reads) {
    std::set<std::string> out;
    for (const Value& group : list_at(job, {"TaskGroups"})) {
        add_service_claims(group, out);
        for (const Value& network : list_at(group, {"Networks"})) {
            for (const Value& port : list_at(network, {"ReservedPorts"})) {
                out.insert(fmt::format("the port {}", int_at(port, {"Value"})));
            }
        }
        for (const auto& [label, volume] : detect::members_at(group, {"Volumes"})) {
            if (counts_reads ||
                (!flag_at(volume, {"ReadOnly"}) && writes_to_volume(group, label))) {
                add_written_source(text_at(volume, {"Source"}), out);
            }
        }
        for (const Value& task : list_at(group, {"Tasks"})) {
            add_service_claims(task, out);
            add_mount_claims(task, counts_reads, out);
            for (const Value& file : list_at(task, {"Templates"})) {
                for (const std::string& path : expr::all_captures(
                         text_at(file, {"EmbeddedTmpl"}), R"re("(nomad/jobs/[\w~/-]+)")re"
                     )) {
                    out.insert("the variable " + path);
                }
            }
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

std::vector<std::string> shared_with_production(const Value& environment, const Value& production) {
    std::vector<std::string> out;
    std::ranges::set_intersection(
        claims_of(environment, false), claims_of(production, true), std::back_inserter(out)
    );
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
