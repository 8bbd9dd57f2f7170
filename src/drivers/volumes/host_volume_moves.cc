// HostVolumes: this node's part in moving a volume (protocol/volume_calls.h).

#include "drivers/volumes/host_volumes.h"
#include "drivers/volumes/volume_tree.h"
#include "io/clock.h"
#include "io/files.h"
#include "io/log.h"

#include <algorithm>
#include <filesystem>
#include <utility>

namespace nl::drivers {
namespace {

using protocol::VolumeReply;
using protocol::VolumeStep;

/// While the job runs, a pass that has transferred more than this is repeated, so that little is
/// left to transfer once the job is stopped.
constexpr std::int64_t kRepeatPassAboveBytes = 64 << 20;
constexpr int kLivePassesMax = 3;
/// The servers record a volume within this time after its node has created it, or never.
constexpr Duration kRecordedWithin = minutes(1);

Result<void> remove_link_directory(const std::string& path) {
    std::error_code error;
    std::filesystem::remove_all(path, error);
    return error ? fail(ErrorCode::Unavailable, "{}: {}", path, error.message()) : Result<void>();
}

}  // namespace

void HostVolumes::serve(protocol::VolumeCall call, OnReply done) {
    loop_.must_post([this, c = std::move(call), d = std::move(done)]() mutable { d(run_step(c)); });
}

std::string HostVolumes::link_directory(const std::string& id) const {
    return directory_of(id) + ".links";
}

Result<VolumeReply> HostVolumes::run_step(protocol::VolumeCall& call) {
    const std::string& id = call.volume.id;
    if (!Uuid::parse(id) || id.empty()) {
        return fail(ErrorCode::InvalidArgument, "invalid volume ID \"{}\"", id);
    }
    if (call.step == VolumeStep::Forget) {
        return forget_orphan(id);
    }
    MovePass& pass = passes_[id];
    if (call.volume.modify_index < pass.token) {
        return fail(ErrorCode::Conflict, "the request belongs to an earlier phase of the move");
    }
    if (call.volume.modify_index > pass.token) {
        pass = {.token = call.volume.modify_index};
    }
    if (call.step == VolumeStep::Prepare) {
        NL_TRY(std::string path, prepare_copy(call.volume));
        return VolumeReply{std::move(path), pass.is_complete, {.from = pass.position}};
    }
    if (call.step == VolumeStep::Discard) {
        return discard_copy(id);
    }
    std::optional<model::HostVolume> own = find(id);
    if (!own || !io::exists(own->host_path)) {
        return fail(ErrorCode::FailedPrecondition, "it does not have the volume's directory");
    }
    VolumeReply out;
    switch (call.step) {
        case VolumeStep::Fence:
        case VolumeStep::Activate: {
            const std::string_view state =
                call.step == VolumeStep::Fence ? model::kVolumeMoving : model::kVolumeReady;
            if (std::exchange(own->state, state) != state) {
                NL_TRY_VOID(keep(*own));
            }
            return out;
        }
        case VolumeStep::Scan: {
            NL_TRY(out.batch, scan_volume(own->host_path, call.batch.from));
            return out;
        }
        case VolumeStep::Read:
            NL_TRY_VOID(read_volume_blocks(own->host_path, call.blocks));
            out.blocks = std::move(call.blocks);
            return out;
        case VolumeStep::Compare:
        case VolumeStep::Write:
        case VolumeStep::Verify:
            return update_copy(call, *own, pass);
        case VolumeStep::Prepare:
        case VolumeStep::Discard:
        case VolumeStep::Forget:
            break;
    }
    return fail(ErrorCode::Unimplemented, "unknown step of a volume move");
}

Result<std::string> HostVolumes::prepare_copy(const model::HostVolume& volume) {
    const std::string path = directory_of(volume.id);
    const std::optional<model::HostVolume> own = find(volume.id);
    const bool is_ours = own && own->plugin_id == "mkdir" && own->host_path == path;
    if (!is_ours && io::exists(path)) {
        // Copying a directory onto itself and then removing the source would destroy the data.
        return fail(
            ErrorCode::FailedPrecondition,
            "{} already exists. If it is an older copy, rename it; if nodes share "
            "host_volumes_dir, volumes cannot move between them",
            path
        );
    }
    if (!is_ours || own->state != model::kVolumeMoving) {
        NL_TRY_VOID(check_name_is_free(volume));
        model::HostVolume copy = volume;
        copy.plugin_id = "mkdir";
        copy.host_path = path;
        copy.state = model::kVolumeMoving;
        NL_TRY_VOID(keep(copy));
    }
    NL_TRY_VOID(io::make_directories(path, 0700));
    return path;
}

Result<VolumeReply> HostVolumes::update_copy(
    const protocol::VolumeCall& call, const model::HostVolume& own, MovePass& pass
) {
    if (own.state != model::kVolumeMoving || pass.is_complete ||
        call.batch.from.path != pass.position.path ||
        call.batch.from.block != pass.position.block) {
        return fail(ErrorCode::Conflict, "another request has advanced the move");
    }
    VolumeReply out;
    if (call.step == VolumeStep::Write) {
        NL_TRY_VOID(write_volume_blocks(own.host_path, call.blocks));
        for (const protocol::VolumeBlock& block : call.blocks) {
            pass.written_bytes += std::ssize(block.data);
        }
        return out;
    }
    const bool is_live = call.volume.state != model::kVolumeMoving;
    const std::string links = link_directory(own.id);
    NL_TRY(out.blocks, compare_volume(own.host_path, links, call.batch, is_live));
    if (!out.blocks.empty() && call.step == VolumeStep::Compare) {
        return out;
    }
    if (!out.blocks.empty() && !is_live) {
        return fail(
            ErrorCode::FailedPrecondition,
            "the copy of \"/{}\" differs from the original; is a program outside the cluster "
            "writing to it?",
            out.blocks.front().path
        );
    }
    if (!call.batch.is_last) {
        pass.position = call.batch.next;
    } else if (is_live && pass.written_bytes > kRepeatPassAboveBytes &&
               pass.number < kLivePassesMax) {
        pass = {.token = pass.token, .number = pass.number + 1};
    } else {
        // If one of these fails, the pass starts again.
        pass.position = {};
        NL_TRY_VOID(is_live ? Result<void>() : remove_link_directory(links));
        NL_TRY_VOID(flush_volume(own.host_path));
        pass.is_complete = true;
    }
    return VolumeReply{};
}

Result<VolumeReply> HostVolumes::discard_copy(const std::string& id) {
    const std::optional<model::HostVolume> own = find(id);
    if (!own) {
        return VolumeReply{};
    }
    NL_TRY_VOID(run_remove(*own));
    NL_TRY_VOID(drop(id));
    return VolumeReply{own->plugin_id.empty() ? own->host_path : ""};
}

// That directory may have data that no backup has, and the restore would replace it.
Result<void> HostVolumes::clear_for_restore(const model::HostVolume& volume) {
    const std::optional<model::HostVolume> own = find(volume.id);
    if (volume.state != model::kVolumeRestoring || !Uuid::parse(volume.id) ||
        (own && own->modify_index == volume.modify_index)) {
        return {};
    }
    MovePass& pass = passes_[volume.id];
    pass = {.token = std::max(pass.token, volume.modify_index)};
    const std::string path = directory_of(volume.id);
    std::error_code error;
    if (volume.plugin_id != "mkdir" || !io::exists(path) ||
        std::filesystem::is_empty(path, error)) {
        return {};
    }
    const std::string kept = fmt::format("{}.before-{}", path, volume.modify_index);
    std::filesystem::rename(path, kept, error);
    if (error) {
        return fail(ErrorCode::FailedPrecondition, "{}: {}", path, error.message());
    }
    io::log_warn("client", "kept an older copy of host volume \"{}\" in {}", volume.name, kept);
    return io::sync_directory(path.substr(0, path.rfind('/')));
}

Result<VolumeReply> HostVolumes::forget_orphan(const std::string& id) {
    const std::optional<model::HostVolume> own = find(id);
    if (!own) {
        return VolumeReply{};
    }
    if (const auto created = created_.find(id);
        created != created_.end() && io::now() < created->second + kRecordedWithin) {
        return fail(
            ErrorCode::AlreadyExists, "it has just created another volume \"{}\"", own->name
        );
    }
    NL_TRY_VOID(drop(id));
    return VolumeReply{own->host_path};
}

}  // namespace nl::drivers
