// Deleting, deregistering and detaching CSI volumes. None of them touches a volume that an
// allocation uses.
#include "api/handling/listing.h"
#include "api/handling/params.h"
#include "api/handling/writing.h"
#include "api/status.h"
#include "api/volumes/csi_volumes.h"
#include "server/volumes/claim_rules.h"
#include "state/commands/csi.h"
#include "state/commands/records.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace nl::api {
namespace {

/// How long to wait for claims to be released, so that a volume can be deleted right after its job
/// is stopped.
constexpr Duration kClaimReleaseTimeout = seconds(30);
/// How long a deletion blocks new claims if its result is never recorded.
constexpr Duration kClosedForDeletion = protocol::kCsiCallTimeout + minutes(1);

/// A request's target volume and deadline.
struct CsiTarget {
    std::string ns;
    std::string id;
    Instant deadline;

    const model::CSIVolume* in(const Context& context) const {
        return context.state.csi_volume(ns, id);
    }
};

CsiTarget csi_target(const Request& request, const PathValues& path, const Context& context) {
    return {namespace_of(request), path[0], context.now + kClaimReleaseTimeout};
}

Outcome after_volume_change(
    const CsiTarget& target, const Context& context, std::function<Outcome(const Context&)> then
) {
    Parked parked;
    parked.on = WaitChange{
        {watch_list(TableId::CsiVolumes, target.ns)}, context.state.index(), target.deadline
    };
    parked.resume = [then = std::move(then)](const Context& now, const WaitEnd&) {
        return then(now);
    };
    return parked;
}

commands::CsiClaimsChange change_of(const model::CSIVolume& volume) {
    return {.namespace_ = volume.namespace_, .id = volume.id, .expected = volume.modify_index};
}

bool is_needed(const server::NextClaimStep& next) {
    return next.step == server::ClaimStep::InUse || next.step == server::ClaimStep::Attach ||
           next.may_return;
}

using WithFreeVolume = std::function<Outcome(const Context&, const model::CSIVolume&)>;

Outcome when_unclaimed(
    const CsiTarget& target, const Context& context, const WithFreeVolume& then
) {
    const model::CSIVolume* volume = target.in(context);
    if (volume == nullptr) {
        return csi_failure(fmt::format("volume not found: {}", target.id));
    }
    if (volume->kept.claims.empty()) {
        return then(context, *volume);
    }
    const auto stays = [&](const model::CSIClaim& claim) {
        return is_needed(server::next_step(context.state, claim));
    };
    if (context.now >= target.deadline || std::ranges::any_of(volume->kept.claims, stays)) {
        return csi_failure(fmt::format("volume in use: {}", target.id));
    }
    return after_volume_change(target, context, [target, then](const Context& now) {
        return when_unclaimed(target, now, then);
    });
}

Outcome forget_volume(const CsiTarget& target, bool force, const Context& context) {
    const auto response = [](const Context&, const Applied& applied) -> Outcome {
        return from_leader(write_empty(applied.index));
    };
    return propose(commands::CsiVolumeRemove{target.ns, target.id, force}, context, response);
}

Outcome deletion_failed(const CsiTarget& target, const Error& error, const Context& context) {
    const auto refusal = [why = "controller delete volume: " +
                                error.message](const Context&, const Applied&) -> Outcome {
        return csi_failure(why);
    };
    const model::CSIVolume* volume = target.in(context);
    // After a timeout, the plugin may still be deleting the volume.
    if (volume == nullptr || error.code == ErrorCode::Timeout) {
        return refusal(context, {});
    }
    commands::CsiClaimsChange reopen = change_of(*volume);
    reopen.closed_until = WallTime{};
    return propose(reopen, context, refusal, refusal);
}

Outcome delete_when_free(const CsiTarget& target, const StringMap& secrets, const Context& context);

Outcome delete_at_storage(
    const CsiTarget& target,
    const StringMap& secrets,
    const model::CSIVolume& volume,
    const Context& context
) {
    NL_TRY(const auto can, controller_of(context, volume.plugin_id));
    if (!can.supports_create_delete) {
        return csi_failure(fmt::format(
            "plugin does not support deleting volumes; use `nomad-lite volume deregister {}` to "
            "deregister it",
            volume.id
        ));
    }
    protocol::CsiRequest request{protocol::CsiMethod::DeleteVolume, volume.plugin_id};
    NL_TRY(request.volume, with_secrets(context, volume, secrets));
    commands::CsiClaimsChange close = change_of(volume);
    close.closed_until = context.wall + kClosedForDeletion;
    const auto reply = [target](const Context& now, Result<protocol::CsiAnswer> response) {
        return response ? forget_volume(target, false, now)
                        : deletion_failed(target, response.error(), now);
    };
    return propose(
        close,
        context,
        [request, reply](const Context& now, const Applied&) {
            return ask_controller(now, request, reply);
        },
        [target, secrets](const Context& now, const Applied& applied) -> Outcome {
            return now.now < target.deadline ? delete_when_free(target, secrets, now)
                                             : csi_failure(applied.result.error().message);
        }
    );
}

Outcome delete_when_free(
    const CsiTarget& target, const StringMap& secrets, const Context& context
) {
    return when_unclaimed(target, context, [=](const Context& now, const model::CSIVolume& volume) {
        return delete_at_storage(target, secrets, volume, now);
    });
}

Outcome await_detached(const CsiTarget& target, const Uuid& node, const Context& context) {
    const model::CSIVolume* volume = target.in(context);
    if (volume == nullptr) {
        return write_empty(context.state.index());
    }
    const auto left = std::ranges::find_if(volume->kept.claims, [&](const model::CSIClaim& claim) {
        return claim.node_id == node && claim.forced;
    });
    if (left == volume->kept.claims.end()) {
        return write_empty(volume->modify_index);
    }
    if (context.now >= target.deadline) {
        return csi_failure(fmt::format(
            "volume {} is not detached yet; the servers will keep trying: {}{}{}",
            target.id,
            server::describe_csi_claim(context.state, *volume, *left).doing,
            left->problem.empty() ? "" : ": ",
            left->problem
        ));
    }
    return after_volume_change(target, context, [target, node](const Context& now) {
        return await_detached(target, node, now);
    });
}

/// Detaches an attached but unclaimed volume by adding a claim without an allocation.
void add_bare_detach(
    commands::CsiClaimsChange& change,
    const model::CSIVolume& volume,
    const model::Node& node,
    const Context& context
) {
    model::CSIClaim requested{
        .alloc_id = new_id(context), .node_id = node.id, .node_name = node.name
    };
    auto claim = server::completed_claim(context.state, volume, std::move(requested));
    if (claim && claim->attaches) {
        claim->state = model::CSIClaimState::Detaching;
        claim->forced = true;
        change.put.push_back(std::move(*claim));
    }
}

Outcome force_detach(const CsiTarget& target, const Uuid& node, const Context& context) {
    const model::CSIVolume* volume = target.in(context);
    if (volume == nullptr) {
        return csi_failure("no such volume");
    }
    commands::CsiClaimsChange change = change_of(*volume);
    for (model::CSIClaim claim : volume->kept.claims) {
        if (claim.node_id != node) {
            continue;
        }
        claim.forced = true;
        const server::NextClaimStep next = server::next_step(context.state, claim);
        if (is_needed(next) || next.step == server::ClaimStep::Stopping) {
            return csi_failure(fmt::format(
                "volume {} is in use by allocation {} of job \"{}\" on that node: stop it first",
                target.id,
                claim.alloc_id,
                claim.job_id
            ));
        }
        change.put.push_back(std::move(claim));
    }
    const model::Node* known = context.state.node(node);
    if (change.put.empty() && known == nullptr) {
        return csi_failure(fmt::format("Unknown node \"{}\"", node));
    }
    if (volume->kept.claims.empty()) {
        add_bare_detach(change, *volume, *known, context);
    }
    if (change.put.empty()) {
        return write_empty(volume->modify_index);
    }
    return propose(
        change,
        context,
        [target, node](const Context& now, const Applied&) {
            return await_detached(target, node, now);
        },
        [target, node](const Context& now, const Applied& applied) -> Outcome {
            return now.now < target.deadline ? force_detach(target, node, now)
                                             : csi_failure(applied.result.error().message);
        }
    );
}

}  // namespace

Outcome deregister_csi_volume(
    const Request& request, const PathValues& path, const Context& context
) {
    const auto force = bool_param(request, "force");
    if (!force) {
        return text_response(400, "invalid force value");
    }
    const CsiTarget target = csi_target(request, path, context);
    if (force->value_or(false) && target.in(context) != nullptr) {
        return forget_volume(target, true, context);
    }
    return when_unclaimed(target, context, [target](const Context& now, const model::CSIVolume&) {
        return forget_volume(target, false, now);
    });
}

Outcome delete_csi_volume(const Request& request, const PathValues& path, const Context& context) {
    return delete_when_free(csi_target(request, path, context), secrets_of(request), context);
}

Outcome detach_csi_volume(const Request& request, const PathValues& path, const Context& context) {
    const std::string node = text_param(request, "node");
    if (node.empty()) {
        return text_response(400, "detach requires node ID");
    }
    const CsiTarget target = csi_target(request, path, context);
    const auto id = Uuid::parse(node);
    if (!id && target.in(context) != nullptr) {
        return csi_failure(fmt::format("Unknown node \"{}\"", node));
    }
    return force_detach(target, id.value_or(Uuid{}), context);
}

}  // namespace nl::api
