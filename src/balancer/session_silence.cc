// Takes a session away from an instance whose machine has gone silent, without waiting for the
// servers to mark its node as down.
#include "balancer/session.h"

#include <algorithm>

namespace nl::balancer {

routing::Stake Session::stake() const {
    using enum routing::Stake;
    if (stage_ == Stage::Tunnel || has_started_response_) {
        return Stream;
    }
    if (up_->state() == Upstream::State::Connecting) {
        return sticky_backend() == up_->backend() ? StickySession : None;
    }
    return may_send_again() ? Repeat : Request;
}

bool Session::has_other_instance(Instant reached) const {
    const auto current = entrypoint_.tcp_port != 0 ? worker_.find_port(entrypoint_.tcp_port)
                                                   : worker_.find(to_.host, to_.path);
    return current && std::ranges::any_of(current->backends, [&](const auto& backend) {
               // One that was silent earlier deserves another try once its backoff is over.
               const bool is_avoided =
                   backend->is_suspected() && backend->load.backoff_until > reached;
               return backend != up_->backend() && backend->address && !is_avoided &&
                      std::ranges::find(tried_, backend.get()) == tried_.end();
           });
}

void Session::watch_instance(Instant reached) {
    Backend& backend = *up_->backend();
    const routing::Stake at_stake = stake();
    if (at_stake == routing::Stake::Stream && backend.is_listed && !backend.is_suspected()) {
        up_->stop_probing();
        return;
    }
    const routing::Silence silence = up_->probe(reached);
    if (!routing::is_silent(silence, at_stake)) {
        return;
    }
    backend.note_silence(reached);
    // Other requests now avoid the instance. This one cannot be repeated, and may yet succeed.
    if (at_stake == routing::Stake::Request &&
        !routing::is_silent(silence, routing::Stake::Stream)) {
        return;
    }
    // The last instance keeps its timeouts, because the fault may be a short one. A request that
    // has nowhere to go still fails once the servers have given its instance up.
    const bool is_lost = !backend.is_listed && at_stake >= routing::Stake::Request;
    if (!is_lost && !has_other_instance(reached)) {
        return;
    }
    up_->discard_unsent();
    if (at_stake == routing::Stake::Stream) {
        close();
        return;
    }
    tried_.push_back(&backend);
    instance_failed("stopped responding");
    advance();
}

}  // namespace nl::balancer
