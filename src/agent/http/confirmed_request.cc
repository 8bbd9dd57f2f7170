#include "agent/http/confirmed_request.h"

#include "api/routes.h"
#include "api/status.h"
#include "io/clock.h"

#include <algorithm>
#include <utility>

namespace nl::agent {

void ConfirmedRequest::begin(ApiPump& pump, Asker asker, api::Request request) {
    std::make_shared<ConfirmedRequest>(pump, std::move(asker), std::move(request))->ask();
}

void ConfirmedRequest::ask() {
    if (++tries_ > kTriesMax) {
        asker_.sink->respond(api::no_leader_response());
        return;
    }
    pump_.backend().confirm_read([self = shared_from_this()](Result<Instant> until) {
        // Avoid blocking the replica or applier thread that runs this callback.
        self->pump_.pick_loop().must_post([self, until = std::move(until)] {
            if (until) {
                self->handle(*until);
            } else {
                self->not_confirmed();
            }
        });
    });
}

void ConfirmedRequest::handle(Instant valid_until) {
    api::Outcome outcome = api::handle(request_, pump_.context(asker_));
    // Check the lease after reading, in case the process was paused.
    if (is_decided(outcome) && io::now() >= std::max(valid_until, pump_.backend().read_lease())) {
        ask();
        return;
    }
    pump_.carry_out(std::move(outcome), std::move(asker_), std::move(request_));
}

void ConfirmedRequest::not_confirmed() {
    if (pump_.backend().leader().self) {
        // This server has lost leadership without noticing yet, or is overloaded.
        pump_.pick_loop().run_at(io::now() + ApiPump::kLeaderPoll, [self = shared_from_this()] {
            self->ask();
        });
        return;
    }
    pump_.forward(std::move(request_), std::move(asker_));
}

}  // namespace nl::agent
