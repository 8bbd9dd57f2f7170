#include "agent/http/forwarded_request.h"

#include "agent/http/forwarded_stream.h"
#include "api/regions/elsewhere.h"
#include "api/routes.h"
#include "api/status.h"
#include "base/failure.h"
#include "io/clock.h"
#include "io/entropy.h"
#include "telemetry/registry.h"

#include <algorithm>
#include <utility>

namespace nl::agent {

void ForwardedRequest::begin(ApiPump& pump, Asker asker, api::Request request, Goal goal) {
    const auto forwarded = std::make_shared<ForwardedRequest>(
        pump, std::move(asker), std::move(request), std::move(goal)
    );
    forwarded->asker_.sink->on_close([weak = std::weak_ptr(forwarded)] {
        if (const auto self = weak.lock()) {
            self->cancel();
        }
    });
    if (!forwarded->goal_.region.empty()) {
        forwarded->untried_ = pump.backend().region_servers(forwarded->goal_.region);
        std::ranges::reverse(forwarded->untried_);
        // Each region audits its own operations.
        forget_recorded(forwarded->request_);
        forwarded->request_.headers.push_back({std::string(kRegionHop), "1"});
        if (forwarded->untried_.empty()) {
            forwarded->region_failed(api::unknown_region());
            return;
        }
    }
    forwarded->send();
}

ForwardedRequest::ForwardedRequest(ApiPump& pump, Asker asker, api::Request request, Goal goal)
    : pump_(pump), asker_(std::move(asker)), request_(std::move(request)), goal_(std::move(goal)) {
    if (asker_.wait_until == Instant{}) {
        asker_.wait_until = io::now() + ApiPump::kLeaderHold;
    }
}

void ForwardedRequest::send() {
    if (!goal_.region.empty()) {
        if (!choose_server()) {
            return;
        }
    } else if (goal_.address.empty()) {
        const LeaderAddress leader = pump_.backend().leader();
        if (leader.self) {
            pump_.answer_here(std::move(request_), std::move(asker_));
            return;
        }
        called_ = leader.address;
    } else {
        called_ = goal_.address;
    }
    if (called_.empty()) {
        send_later();
        return;
    }
    key_ = io::random_uuid().str();
    std::erase_if(request_.headers, [](const api::NameValue& field) {
        return field.name == kForwardKey;
    });
    request_.headers.push_back({std::string(kForwardKey), key_});
    sent_ = io::now();
    may_have_arrived_ = std::make_shared<std::atomic<bool>>(true);
    auto cancel_call = pump_.backend().forward(called_, request_, handlers());
    {
        const std::lock_guard lock(mutex_);
        if (!cancelled_) {
            cancel_ = std::move(cancel_call);
            return;
        }
    }
    cancel_call();
}

bool ForwardedRequest::choose_server() {
    if (untried_.empty()) {
        return false;
    }
    called_ = std::move(untried_.back());
    untried_.pop_back();
    return true;
}

void ForwardedRequest::send_later() {
    if (io::now() >= asker_.wait_until) {
        asker_.sink->respond(api::no_leader_response());
        return;
    }
    pump_.pick_loop().run_at(io::now() + ApiPump::kLeaderPoll, [self = shared_from_this()] {
        self->send();
    });
}

ApiBackend::ForwardHandlers ForwardedRequest::handlers() {
    const auto self = shared_from_this();
    return {
        .on_response =
            [self](api::Response response) {
                self->answered_ = true;
                self->on_region_response();
                self->asker_.sink->respond(std::move(response));
            },
        .on_head = [self](api::Response head) { self->stream().begin(std::move(head)); },
        .on_data = [self](Bytes data) { self->stream().take(std::move(data)); },
        .on_session = [self] { self->stream().begin_session(); },
        .on_message = [self](Bytes data) { self->stream().take(std::move(data)); },
        .on_session_close =
            [self](std::uint16_t code, std::string reason) {
                self->stream().take_close({.code = code, .reason = std::move(reason)});
            },
        .on_done = [self](Result<void> result) { self->ended(std::move(result)); },
        .may_have_arrived = may_have_arrived_
    };
}

ForwardedStream& ForwardedRequest::stream() {
    if (!stream_) {
        answered_ = true;
        stream_ = std::make_shared<ForwardedStream>(
            pump_,
            asker_,
            ForwardedStream::Call{
                .address = called_,
                .key = key_,
                .cancel = [self = shared_from_this()] { self->cancel(); }
            }
        );
    }
    return *stream_;
}

void ForwardedRequest::ended(Result<void> result) {
    if (const auto stream = std::exchange(stream_, nullptr)) {
        stream->end(std::move(result));
        return;
    }
    {
        const std::lock_guard lock(mutex_);
        cancel_ = nullptr;
        if (cancelled_ || answered_) {
            return;
        }
    }
    if (result) {
        asker_.sink->respond(api::text_response(500, "no response from the leader"));
        return;
    }
    const ErrorCode code = result.error().code;
    const bool is_harmless = !*may_have_arrived_ || only_reads();
    if (!goal_.region.empty()) {
        // This server may be stopping.
        region_ended(
            result.error(),
            code == ErrorCode::NotLeader || (is_harmless && code != ErrorCode::Cancelled)
        );
        return;
    }
    if (code == ErrorCode::NotLeader || (code == ErrorCode::Unavailable && is_harmless)) {
        send_later();
        return;
    }
    asker_.sink->respond(api::error_response(500, failure_of(result.error(), "rpc error").error()));
}

bool ForwardedRequest::only_reads() const {
    const api::Found found = api::find_route(request_.method, request_.path);
    // A session runs a command.
    return request_.method == "GET" &&
           (found.route == nullptr || found.route->speaks == api::Speaks::Http);
}

void ForwardedRequest::on_region_response() {
    if (goal_.region.empty()) {
        return;
    }
    pump_.backend().note_region_server(called_, true);
    // Blocking queries would distort the latency metric.
    if (!request_.param("index")) {
        telemetry::registry().timer(
                                 "nomad.nomad.region.request", {{"region", goal_.region}}
        ).add(io::now() - sent_);
    }
}

void ForwardedRequest::region_ended(const Error& error, bool may_repeat) {
    pump_.backend().note_region_server(called_, false);
    if (may_repeat && !untried_.empty()) {
        telemetry::registry().counter(
                                 "nomad.nomad.region.retried", {{"region", goal_.region}}
        ).add();
        send();
        return;
    }
    region_failed(
        {error.code,
         fmt::format(
             "no response from region \"{}\": {}{}",
             goal_.region,
             error.message,
             may_repeat ? "" : "; the request may have been applied"
         )}
    );
}

void ForwardedRequest::region_failed(const Error& error) {
    if (goal_.failed) {
        goal_.failed(error);
    } else {
        asker_.sink->respond(api::error_response(500, error));
    }
}

void ForwardedRequest::cancel() {
    std::function<void()> cancel_call;
    {
        const std::lock_guard lock(mutex_);
        cancelled_ = true;
        cancel_call = std::exchange(cancel_, nullptr);
    }
    if (cancel_call) {
        cancel_call();
    }
}

}  // namespace nl::agent
