#pragma once
// The node call that asks a node's Docker engine about a job's images and existing data.

#include "protocol/node_calls.h"

#include <string_view>

namespace nl::protocol {

/// `path` is the query and the only response item is the answer, both as JSON objects. Every member
/// of the query is optional.
///
/// | Query | Answer |
/// |---|---|
/// | Project, Allocations, Volumes, Paths | Containers: those of that Compose project or of these
///   allocations, and others from outside the cluster that write to the volumes or paths. Each has
///   Name, Project, Service, InCluster, Running, StartsAtBoot and Mounts, whose members are Volume,
///   Source, Target, Writable and Anonymous. |
/// | Volumes: names | Volumes: the directory of each that Docker has |
/// | Paths: directories and files | Paths: those that exist, if the node allows host paths |
/// | Keep: mount points | The anonymous volumes that the allocations have there outlive them. |
/// | Writes: mount points | Such a volume's entry in Mounts also has Written and HasImageFiles. |
/// | Images: names | Images: ID, Layers, Digests, Volumes and Tagged of each that the engine has |
/// | Pull: names, PullID | Pulls: "" if it is done, else the error; absent while it runs. A pull
///   starts once for each PullID. |
/// | NeededImages: IDs, CollectImages | The private tags of other images go if the disk is low, and
///   with CollectImages also if a registry has them. |
/// | Files: {NAME: {Directory, Paths}} | Files: {NAME: {Entries, Contents}} |
inline constexpr auto kEngineCall = static_cast<CallMethod>(75);
/// The attribute of nodes that support kEngineCall.
inline constexpr std::string_view kServesEngineCalls = "unique.driver.docker.inspection";

}  // namespace nl::protocol
