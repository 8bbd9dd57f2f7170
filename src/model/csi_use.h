#pragma once
// How allocations use CSI volumes: which ones a group asks for, which uses exclude each other, and
// where a node has them. The rules that servers, schedulers and nodes share.

#include "model/csi.h"
#include "model/job/job.h"

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

namespace nl::model {

inline constexpr std::string_view kCsiBlockDevice = "block-device";

bool mounts_csi_volumes(const TaskGroup& group);
bool runs_csi_plugin(const TaskGroup& group);

/// The id of the volume that the allocation of this name index gets.
std::string csi_volume_id(const VolumeRequest& request, std::uint64_t name_index);
/// By volume id. Requests of one volume are one, which writes if any of them does.
Map<VolumeRequest> csi_requests(const TaskGroup& group, std::uint64_t name_index);

bool is_csi_read_only(std::string_view access_mode);
/// Whether the two may not use one volume at the same time.
bool exclude_each_other(const CSIClaim& a, const CSIClaim& b);
/// The first of another allocation that keeps `wanted` from being taken; null if none does.
const CSIClaim* excluding_claim(std::span<const CSIClaim> claims, const CSIClaim& wanted);
/// Null if the allocation has none.
const CSIClaim* claim_of(const CSIVolume& volume, const Uuid& alloc);

/// The volume's, with those of the job over them.
CSIMountOptions csi_mount_options(const CSIVolume& volume, const Box<CSIMountOptions>& of_job);
/// Without secrets, mount flags and what servers keep for themselves.
CSIVolume redacted(CSIVolume volume);

// Folders, as Nomad has them: plugins that see the node's files rely on them. Names are escaped
// where they would be more than one part of a path.

/// "rw-file-system-single-node-writer".
std::string csi_usage(bool read_only, std::string_view attachment, std::string_view access);
/// Below the client's state folder: what a plugin's task sees as its stage_publish_base_dir.
std::string csi_plugin_folder(std::string_view type, std::string_view plugin_id);
/// These two are below that.
std::string csi_staging_path(std::string_view ns, std::string_view volume, std::string_view usage);
std::string csi_publish_path(const Uuid& alloc, std::string_view volume, std::string_view usage);

}  // namespace nl::model
