#pragma once
// Turns the facts about a Compose project and the cluster into a refusal, or into the ways in which
// the registered job differs from its file. `deploy` asks before it changes a value, volume or job.

#include "base/error.h"
#include "base/value.h"

#include <optional>
#include <set>
#include <string>
#include <vector>

namespace nl::release {

struct Adjustments {
    /// The value of model::kReleasedAtMeta, by task. A new value starts the task again.
    StringMap marks{};
    /// The name of the node that a group prefers.
    StringMap preferred_nodes{};
    /// The groups that stop their old instance before they start the new one.
    std::set<std::string> stops_first{};
    /// The groups that run to completion without reserving their memory.
    std::set<std::string> unreserved{};
};

struct ServiceFacts {
    std::string task{};
    std::string group{};
    bool runs_to_completion{};
    /// True if the service gets a new container for reasons of its own.
    bool is_changed{};
    /// True if the scheduler would replace instances of its group.
    bool is_group_replaced{};
    /// True if a path that it mounts from its node has changed since it last ran.
    bool has_changed_files{};
    /// The same for a path that the services write to themselves.
    bool has_changed_data{};
    /// The services that it depends on with `restart: true`.
    std::vector<std::string> restarts_with{};
    /// True if its group has one instance, and a port with a host number.
    bool has_fixed_port{};
    /// The node on which it last ran; empty if there is none.
    std::string node{};
};

struct AnonymousVolumeFacts {
    enum class State : unsigned char { New, Kept, NoLongerDeclared };
    std::string name{};
    std::string task{};
    std::string path{};
    State state{};
    bool has_new_image{};
    /// Known only for a volume that is no longer declared, and whose node has answered.
    std::optional<bool> has_files{};
    /// Known only for a volume that is no longer declared, if the token can list volumes.
    std::string id{};
    /// True if the service now has replicas, which cannot share the volume.
    bool has_replicas{};
};

struct Facts {
    std::string job{};
    /// A mark that no earlier release has.
    std::string mark{};
    /// Those of the registered job.
    Adjustments registered{};
    /// True if the job differs from the registered one even with its adjustments.
    bool is_changed{};
    bool has_separate_groups{};
    /// The file or service that has started to name Docker's resolver; empty if there is none, or
    /// the user has chosen the groups.
    std::string resolver_source{};
    /// False if that is a file which nothing mounts or builds.
    bool is_resolver_source_used{};
    /// The node that has the project's data; empty if there is none yet.
    std::string data_node{};
    std::vector<ServiceFacts> services{};
    std::vector<AnonymousVolumeFacts> volumes{};
};

struct Plan {
    bool is_new_version{};
    Adjustments adjustments{};
    /// Sentences for the user.
    std::vector<std::string> notes{};
};

/// Errors: the release would lose data or break the project. The message has the remedy.
Result<Plan> plan_release(const Facts& facts);

/// What the scheduler says about a planned version.
struct RoomFacts {
    /// The groups that fit only if their old instance stops first.
    std::set<std::string> crowded_services{};
    /// The groups that run to completion, and lack memory next to the running services.
    std::set<std::string> crowded_steps{};
};

void fit_release(const RoomFacts& room, Plan& plan);

}  // namespace nl::release
