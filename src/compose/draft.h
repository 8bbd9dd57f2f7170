#pragma once
// State shared between the stages that convert a compose project to a job.

#include "base/error.h"
#include "compose/created_volumes.h"
#include "compose/environment.h"
#include "compose/import.h"
#include "compose/notes.h"
#include "compose/reading/project.h"
#include "compose/reading/world.h"

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

namespace nl::compose {

/// A port of the group's network that is mapped to a container port.
struct PublishedPort {
    std::string label;
    /// The static host port; 0 for a dynamic port.
    std::int64_t host{};
    std::int64_t inside{};
    /// True if the port is bound only to the node's 127.0.0.1.
    bool loopback{};
    std::string service{};
    /// The one address of the node that the port is bound to, other than loopback; or empty.
    std::string address{};
    /// True if the file offers a range of host ports for one container port.
    bool is_first_of_range{};
};

/// Features that the nodes' docker plugin configuration must allow.
struct DockerRequirements {
    bool volumes{};
    bool privileged{};
    /// Lower-case names of the Linux capabilities needed beyond the default set.
    std::set<std::string> capabilities;
};

struct Draft {
    const Project& project;
    const World& world;
    Notes& notes;
    /// True if the group restarts containers regardless of exit status, unless a task overrides it.
    bool restarts{};
    std::vector<PublishedPort> ports;
    DockerRequirements needs;
    /// The maximum disk space for the logs of all containers.
    std::int64_t log_megabytes{};
    std::vector<Secret> secrets;
    /// The images to build for `deploy` (Request::deploy); nullopt for other imports.
    std::optional<std::vector<Build>> builds{};
    /// The named volumes that become host volumes, by their key in the compose file.
    std::map<std::string, CreatedVolume> volumes{};
    /// True if each service gets its own group.
    bool spread{};
    /// See Request::spread, which also selects Swarm's restarts and closes the ports of databases.
    bool is_swarm{};
    /// Null unless the import is for `deploy`.
    const Deployment* deployment{};
    /// The job variables for the images that hold the first files of volumes.
    std::set<std::string> file_variables{};
    /// The services that run to completion.
    std::set<const Node*> finite_services{};
    std::vector<NodePath> node_paths{};
    std::vector<std::string> missing_paths{};
    std::map<std::string, ServiceSettings> settings{};
    /// As Project::derivations, for the services' env files.
    Derivations derivations{};
    /// The addresses of all ports, as in PublishedPort.
    std::set<std::string> port_addresses{};

    template <class... Args>
    void note(const Node& node, fmt::format_string<Args...> format, Args&&... args) {
        notes.add(node.place, format, std::forward<Args>(args)...);
    }
    template <class... Args>
    std::unexpected<Error> input_error(
        const Node& node, fmt::format_string<Args...> format, Args&&... args
    ) const {
        return fail(
            ErrorCode::InvalidArgument,
            "{}{}",
            format_location(project.sources, node.place),
            fmt::format(format, std::forward<Args>(args)...)
        );
    }
    std::string path(const Node& node, std::string_view written) const {
        return path_of(project, world, node.place, written);
    }
    /// Does the same for a file with secrets, of which an environment or a preview has its own.
    std::string secrets_path(const Node& node, std::string_view written) const {
        const std::string shared = path(node, written);
        return world.preview_env_files || is_shared_setting(project, world, node)
                   ? own_secrets_file(world, shared)
                   : shared;
    }
    /// Returns true if an environment must not use the port, path or volume `value` of the setting.
    bool belongs_to_production(const Node& node, std::string_view value) const {
        return is_shared_setting(project, world, node) && !is_from_variable(project, node, value);
    }
};

}  // namespace nl::compose
