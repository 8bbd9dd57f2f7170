#include "sim/lives/volume_disks.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace nl::sim {
namespace {

/// A pass takes two batches, and a batch of new blocks takes two reads.
constexpr std::int64_t kSimulatedVolumeBlocks = 40;
constexpr std::int64_t kSimulatedBatchBlocks = 20;

std::string simulated_volume_path(const std::string& id) {
    return "/volumes/" + id;
}

}  // namespace

void VolumeDisks::create(Machine& machine, const model::HostVolume& volume) {
    Content content(kSimulatedVolumeBlocks);
    for (std::string& block : content) {
        block = std::to_string(++writes_);
    }
    current_[volume.id] = content;
    disks_[machine.config.id].copies[volume.id] = {volume, std::move(content)};
    report(machine);
}

void VolumeDisks::restart(const Machine& machine) {
    disks_[machine.config.id].passes.clear();
}

Result<Bytes> VolumeDisks::serve(Machine& machine, const protocol::CallRequest& request) {
    Disk& disk = disks_[machine.config.id];
    Result<Bytes> out;
    if (request.method == protocol::CallMethod::VolumeCreate) {
        NL_TRY(const auto volume, decode<model::HostVolume>(request.path));
        const auto own = disk.copies.find(volume.id);
        if (own == disk.copies.end() || own->second.record.modify_index != volume.modify_index) {
            if (own != disk.copies.end()) {
                disk.set_aside.insert(disk.copies.extract(own));
            }
            Pass& pass = disk.passes[volume.id];
            pass = {.token = std::max(pass.token, volume.modify_index)};
            disk.copies[volume.id] = {volume, Content(kSimulatedVolumeBlocks)};
        }
        out = encode(protocol::VolumeAnswer{simulated_volume_path(volume.id), 0});
    } else {
        NL_TRY(const auto call, decode<protocol::VolumeCall>(request.path));
        const auto reply = run_step(disk, call);
        out = reply ? Result<Bytes>(encode(*reply)) : std::unexpected(reply.error());
    }
    report(machine);
    check_nothing_is_lost();
    return out;
}

Result<protocol::VolumeReply> VolumeDisks::run_step(Disk& disk, const protocol::VolumeCall& call) {
    using protocol::VolumeStep;
    const std::string& id = call.volume.id;
    const auto own = disk.copies.find(id);
    protocol::VolumeReply out;
    if (call.step == VolumeStep::Forget) {
        if (own != disk.copies.end()) {
            disk.set_aside.insert(disk.copies.extract(own));
            out.host_path = simulated_volume_path(id);
        }
        return out;
    }
    Pass& pass = disk.passes[id];
    if (call.volume.modify_index < pass.token) {
        return fail(ErrorCode::Conflict, "the request belongs to an earlier phase of the move");
    }
    if (call.volume.modify_index > pass.token) {
        pass = {.token = call.volume.modify_index};
    }
    if (call.step == VolumeStep::Prepare) {
        return prepare(disk, call.volume);
    }
    if (call.step == VolumeStep::Discard) {
        if (own != disk.copies.end() && own->second.is_abandoned) {
            violate_("the copy of a lost node was deleted after its restore");
        }
        disk.copies.erase(id);
        return out;
    }
    if (own == disk.copies.end()) {
        return fail(ErrorCode::FailedPrecondition, "it does not have the volume's directory");
    }
    Copy& copy = own->second;
    if (call.step == VolumeStep::Fence || call.step == VolumeStep::Activate) {
        copy.record.state =
            call.step == VolumeStep::Fence ? model::kVolumeMoving : model::kVolumeReady;
    } else if (call.step == VolumeStep::Scan) {
        const std::int64_t from = call.batch.from.block;
        const std::int64_t to = from + kSimulatedBatchBlocks;
        out.batch = {call.batch.from, {.block = to}, to == kSimulatedVolumeBlocks};
        out.batch.files.emplace_back().hashes = {
            copy.content.begin() + from, copy.content.begin() + to
        };
    } else if (call.step == VolumeStep::Read) {
        out.blocks = call.blocks;
        for (protocol::VolumeBlock& block : out.blocks) {
            block.data = copy.content.at(static_cast<std::size_t>(block.index));
        }
    } else {
        return update_copy(copy, pass, call);
    }
    return out;
}

Result<protocol::VolumeReply> VolumeDisks::prepare(Disk& disk, const model::HostVolume& volume) {
    if (!disk.copies.contains(volume.id)) {
        if (disk.set_aside.contains(volume.id)) {
            return fail(ErrorCode::FailedPrecondition, "the directory already exists");
        }
        disk.copies[volume.id] = {volume, Content(kSimulatedVolumeBlocks)};
    }
    disk.copies.at(volume.id).record.state = model::kVolumeMoving;
    const Pass& pass = disk.passes.at(volume.id);
    return protocol::VolumeReply{
        simulated_volume_path(volume.id), pass.is_complete, {.from = {.block = pass.position}}
    };
}

Result<protocol::VolumeReply> VolumeDisks::update_copy(
    Copy& copy, Pass& pass, const protocol::VolumeCall& call
) {
    if (copy.record.state != model::kVolumeMoving || pass.is_complete ||
        call.batch.from.block != pass.position) {
        return fail(ErrorCode::Conflict, "another request has advanced the move");
    }
    protocol::VolumeReply out;
    if (call.step == protocol::VolumeStep::Write) {
        if (copy.is_abandoned) {
            violate_("the copy of a lost node was overwritten after its restore");
        }
        for (const protocol::VolumeBlock& block : call.blocks) {
            copy.content.at(static_cast<std::size_t>(block.index)) = block.data;
        }
        return out;
    }
    std::int64_t index = pass.position;
    for (const std::string& hash : call.batch.files.at(0).hashes) {
        if (copy.content.at(static_cast<std::size_t>(index)) != hash) {
            out.blocks.push_back({.index = index});
        }
        ++index;
    }
    if (!out.blocks.empty() && call.step == protocol::VolumeStep::Compare) {
        return out;
    }
    if (!out.blocks.empty() && call.volume.state == model::kVolumeMoving) {
        return fail(ErrorCode::FailedPrecondition, "the copy differs from the original");
    }
    pass.is_complete = call.batch.is_last;
    pass.position = call.batch.is_last ? 0 : call.batch.next.block;
    return protocol::VolumeReply{};
}

void VolumeDisks::report(Machine& machine) {
    Map<model::ClientHostVolumeConfig> offered;
    for (const auto& [id, copy] : disks_[machine.config.id].copies) {
        if (copy.record.state != model::kVolumeMoving) {
            offered[copy.record.name] = {
                .name = copy.record.name,
                .path = simulated_volume_path(id),
                .id = id,
                .restoring = copy.record.state == model::kVolumeRestoring
            };
        }
    }
    if (std::exchange(machine.config.host_volumes, offered) != offered && machine.agent) {
        machines_.feed(machine, client::VolumesChanged{std::move(offered), {}});
    }
}

void VolumeDisks::write(const Machine& machine, const std::string& id, bool is_wanted) {
    auto& copies = disks_[machine.config.id].copies;
    const auto own = copies.find(id);
    if (own != copies.end() && own->second.is_abandoned && !is_wanted) {
        return;
    }
    if (own == copies.end() || own->second.content != current_.at(id)) {
        violate_(fmt::format("a task on {} writes to data that is not current", machine.config.name)
        );
        return;
    }
    own->second.content.at(rng_.below(kSimulatedVolumeBlocks)) = std::to_string(++writes_);
    current_[id] = own->second.content;
}

void VolumeDisks::restore(const Machine& machine, const std::string& id, const Content& backup) {
    for (auto& [node, disk] : disks_) {
        if (const auto own = disk.copies.find(id); own != disk.copies.end()) {
            own->second.is_abandoned = node != machine.config.id;
        }
    }
    Copy& copy = disks_[machine.config.id].copies.at(id);
    if (copy.record.state != model::kVolumeRestoring) {
        violate_("a restore has overwritten a volume that was in use");
    }
    copy.content = current_[id] = backup;
}

bool VolumeDisks::has_copy(const Uuid& node, const std::string& id) const {
    return disks_.contains(node) && disks_.at(node).copies.contains(id);
}

bool VolumeDisks::has_current_copy(const Uuid& node, const std::string& id) const {
    return has_copy(node, id) && disks_.at(node).copies.at(id).content == current_.at(id);
}

void VolumeDisks::check_nothing_is_lost() {
    for (const auto& entry : current_) {
        if (std::ranges::none_of(disks_, [&](const auto& disk) {
                return has_current_copy(disk.first, entry.first);
            })) {
            violate_("the only current copy of a volume was deleted or overwritten");
        }
    }
}

}  // namespace nl::sim
