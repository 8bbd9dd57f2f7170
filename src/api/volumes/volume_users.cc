#include "api/volumes/volume_users.h"

#include "api/handling/writing.h"
#include "server/volumes/volume_users.h"
#include "state/commands/eval.h"

#include <utility>

namespace nl::api {

VolumeUsers host_volume_users(const Context& context, const model::HostVolume& volume) {
    VolumeUsers out;
    for (const state::AllocView& alloc : server::host_volume_allocs(context.state, volume)) {
        out.all.push_back(alloc.id());
        out.wanted |= !alloc.server_terminal();
    }
    return out;
}

Outcome evaluate_volume_users(
    const std::string& ns, const std::string& name, const Context& context, NextVolumeStep next
) {
    Rng rng = context.rng();
    const commands::EvalUpsert command{
        server::volume_evaluations(context.state, ns, name, context.wall, rng)
    };
    if (command.evals.empty()) {
        return next(context);
    }
    return propose(command, context, [next = std::move(next)](const Context& c, const Applied&) {
        return next(c);
    });
}

}  // namespace nl::api
