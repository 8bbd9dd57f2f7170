#pragma once
// A job while it is being made from a project: what its parts need to know of each other.

#include "base/error.h"
#include "compose/created_volumes.h"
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

/// A port of the group's network that leads into a container.
struct PublishedPort {
    std::string label;
    /// 0: the node chooses one.
    std::int64_t host{};
    std::int64_t inside{};
    /// Only on the node's own 127.0.0.1.
    bool loopback{};
    std::string service{};
};

/// What the docker plugin's configuration on the nodes has to allow.
struct Needs {
    bool volumes{};
    bool privileged{};
    /// In lower case, beyond those that every container may have.
    std::set<std::string> capabilities;
};

struct Draft {
    const Project& project;
    const World& world;
    Notes& notes;
    /// The group starts containers again however they ended, unless a task says otherwise.
    bool restarts{};
    std::vector<PublishedPort> ports;
    Needs needs;
    /// What the logs of all containers may take on disk.
    std::int64_t log_megabytes{};
    std::vector<Secret> secrets;
    /// Nothing unless somebody builds the images (Request::deploy).
    std::optional<std::vector<Build>> builds{};
    /// The named volumes that become host volumes, by their key in the compose file.
    std::map<std::string, CreatedVolume> volumes{};

    template <class... Args>
    void note(const Node& node, fmt::format_string<Args...> format, Args&&... args) {
        notes.add(node.place, format, std::forward<Args>(args)...);
    }
    template <class... Args>
    std::unexpected<Error> wrong(
        const Node& node, fmt::format_string<Args...> format, Args&&... args
    ) const {
        return fail(
            ErrorCode::InvalidArgument,
            "{}{}",
            shown(project.sources, node.place),
            fmt::format(format, std::forward<Args>(args)...)
        );
    }
    std::string path(const Node& node, std::string_view written) const {
        return path_of(project, world, node.place, written);
    }
};

}  // namespace nl::compose
