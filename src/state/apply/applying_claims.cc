// Claims of host volumes. A claim binds a group to the volume that it has used, so that it
// is not placed on another volume of the same name.
#include "model/allocation/instance_data.h"
#include "model/allocation/volume_claim.h"
#include "model/runs/steps.h"
#include "state/apply/applied_level.h"
#include "state/apply/applying.h"
#include "state/apply/disk_records.h"

#include <utility>
#include <vector>

namespace nl::state {
namespace {

/// The claim follows the first instance at any count, so that it is right after scaling down to 1.
bool claims_by_default(
    const AllocView& alloc, const model::VolumeRequest& request, std::uint64_t level
) {
    const model::Job& job = alloc.job();
    const bool has_data =
        level >= kStaticClaimsLevel
            ? model::stores_service_data(job, alloc.group(), request)
            : level >= kLevelOfDefaultClaims && model::writes_host_volume(request) &&
                  request.access_mode != "single-node-multi-writer" && job.type != "system" &&
                  model::type_of(job, alloc.group()) == "service";
    return !request.sticky && has_data &&
           (request.per_alloc ||
            (alloc.name_index() == 0 && (!alloc.canary() || alloc.group().count <= 1)));
}

/// Removes the group's claims to other volumes of the same name. One whose volume has been deleted
/// stays for one placement: it is the evidence that the group starts on different data.
/// From feature level 9 on, that includes the claims of groups that were renamed.
void remove_superseded_claims(
    Applying& a,
    const model::Job& job,
    const model::TaskGroupHostVolumeClaim& claim,
    const std::string& node_id,
    bool is_only_one,
    bool is_new
) {
    Tables& tables = a.tables();
    const bool takes_over = feature_level(tables) >= kInstanceRecordsLevel;
    std::vector<Slot> superseded;
    const auto all = tables.host_volume_claims.all<HostVolumeClaimById>();
    for (auto it = all.begin(); it != all.end(); ++it) {
        const model::TaskGroupHostVolumeClaim& other = *it;
        if (other.job_id != claim.job_id || other.namespace_ != claim.namespace_ ||
            other.volume_name != claim.volume_name || other.id == claim.id) {
            continue;
        }
        if (other.task_group_name != claim.task_group_name) {
            if (!takes_over || !model::is_claim_of(other, job, claim.task_group_name)) {
                continue;
            }
            if (other.volume_id == claim.volume_id && other.node_id == claim.node_id) {
                superseded.push_back(it.slot());
                continue;
            }
        }
        const TextKey volume{other.namespace_, other.volume_id, {}};
        const bool exists =
            !other.node_id.empty() || tables.host_volumes.find<HostVolumeById>(volume) != nullptr;
        // A static volume may have been registered as a dynamic one.
        if (other.node_id == node_id || (exists ? is_only_one : !is_new)) {
            superseded.push_back(it.slot());
        }
    }
    for (const Slot slot : superseded) {
        a.note(TableId::HostVolumeClaims, Change::Kind::Delete).key =
            tables.host_volume_claims.at(slot)->id;
        tables.host_volume_claims.erase(a.heap(), slot);
    }
}

}  // namespace

void Applying::claim_volumes(const AllocView& alloc) {
    for (const auto& [name, request] : alloc.group().volumes) {
        const std::uint64_t level = feature_level(tables_);
        const bool by_default = claims_by_default(alloc, request, level);
        const model::Node* node = request.type == "host" && (request.sticky || by_default)
                                      ? tables_.nodes.find<NodeById>({alloc.node_id()})
                                      : nullptr;
        const std::string source =
            by_default ? model::volume_source(request, alloc.name_index()) : request.source;
        if (node == nullptr || !node->host_volumes.contains(source)) {
            continue;
        }
        const std::string& named = node->host_volumes.find(source)->second.id;
        auto volume_id = Uuid::parse(named);
        model::TaskGroupHostVolumeClaim claim;
        if (named.empty() && level >= kStaticClaimsLevel &&
            !model::is_portable_volume(*node, source)) {
            volume_id = Uuid::derived(node->id, pair_hash("volume", source));
            claim.node_id = node->id.str();
            claim.node_name = node->name;
        }
        if (!volume_id) {
            continue;
        }
        // There is one claim for each volume and group: the next allocation there takes it over.
        const Uuid of_job =
            Uuid::derived(*volume_id, pair_hash(alloc.namespace_(), alloc.job_id()));
        claim.id = Uuid::derived(of_job, pair_hash("group", alloc.task_group())).str();
        claim.namespace_ = alloc.namespace_();
        claim.job_id = alloc.job_id();
        claim.task_group_name = alloc.task_group();
        claim.alloc_id = alloc.id().str();
        claim.volume_id = named;
        claim.volume_name = source;
        const Slot slot =
            tables_.host_volume_claims.slot_of<HostVolumeClaimById>({claim.id, {}, {}});
        if (level >= kLevelOfDefaultClaims) {
            remove_superseded_claims(
                *this, alloc.job(), claim, node->id.str(), by_default, slot == kNoSlot
            );
        }
        stamp(claim, slot == kNoSlot ? nullptr : tables_.host_volume_claims.at(slot));
        Change& change = note(
            TableId::HostVolumeClaims, slot == kNoSlot ? Change::Kind::Create : Change::Kind::Update
        );
        change.key = claim.id;
        tables_.host_volume_claims.put(heap_, slot, std::move(claim));
    }
}

}  // namespace nl::state
