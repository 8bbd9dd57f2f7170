#include "agent/http/api_pump.h"

#include "agent/http/admitted_request.h"
#include "agent/http/awaited_call.h"
#include "agent/http/confirmed_request.h"
#include "agent/http/forwarded_request.h"
#include "agent/http/global_write.h"
#include "agent/http/parked_read.h"
#include "agent/http/session.h"
#include "agent/http/stream.h"
#include "agent/http/write.h"
#include "api/regions/elsewhere.h"
#include "api/routes.h"
#include "api/status.h"
#include "api/task_api.h"
#include "io/clock.h"
#include "io/crash_record.h"
#include "io/turns.h"
#include "state/queries/sentinel.h"

#include <utility>

namespace nl::agent {
namespace {

bool asks_stale(const api::Request& request) {
    const auto stale = request.param("stale");
    return stale && *stale != "false" && *stale != "0" && request.method == "GET" &&
           !request.path.starts_with("/v1/client/");
}

/// The other region that a request is for; "" if it is for this one. A context is made only for
/// what needs one: it costs more than the rest of deciding who answers.
std::string region_elsewhere(ApiPump& pump, const api::Request& request, const api::Route& route) {
    return api::names_region(request, route)
               ? api::other_region(request, route, *pump.backend().context().agent)
               : std::string();
}

bool has_way_to(ApiPump& pump, const std::string& region) {
    return !pump.backend().region_servers(region).empty();
}

/// What an agent answers for itself, unless another one is named.
void serve_local(ApiPump& pump, api::Request request, const api::Route& route, Asker asker) {
    const api::Context context = pump.backend().context();
    const api::OtherAgent other = api::other_agent(request, route, context);
    if (other.leader || !other.address.empty()) {
        pump.forward(std::move(request), std::move(asker), other.address);
    } else if (!pump.backend().is_server() &&
               (request.header(api::kTaskApiHeader) ||
                (route.rule != "anon" && context.agent->acl_enabled))) {
        AdmittedRequest::begin(pump, std::move(asker), std::move(request));
    } else {
        asker.sink->on_local_route(request.method, route);
        pump.carry_out(api::handle(request, context), std::move(asker));
    }
}

api::Response evaluators_busy() {
    return api::text_response(
        503,
        fmt::format(
            "more than {} requests are waiting to evaluate a job file, filter or policy; retry later",
            EvaluatorPool::kQueueMax
        )
    );
}

}  // namespace

void forget_recorded(api::Request& request) {
    std::erase_if(request.headers, [](const api::NameValue& field) {
        return field.name == kRecordedHeader;
    });
}

bool is_decided(const api::Outcome& outcome) {
    if (const auto* parked = std::get_if<api::Parked>(&outcome)) {
        return !std::holds_alternative<api::WaitChange>(parked->on);
    }
    return std::holds_alternative<api::Response>(outcome);
}

ApiPump::ApiPump(ApiBackend& backend) : backend_(backend) {
    for (int i = 0; i < kLoops; ++i) {
        loops_.push_back(std::make_unique<io::EventLoop>(
            io::EventLoop::Options{.name = fmt::format("api-{}", i)}
        ));
        woken_.push_back(std::make_unique<WokenReads>(*this, *loops_.back()));
    }
}

ApiPump::~ApiPump() {
    stop();
}

void ApiPump::start() {
    evaluators_.start();
    const io::ShortTurns turns;
    for (const auto& loop : loops_) {
        loop->start();
    }
    running_ = true;
}

void ApiPump::stop() {
    if (running_.exchange(false)) {
        evaluators_.stop();
        for (const auto& loop : loops_) {
            loop->stop();
        }
    }
}

io::EventLoop& ApiPump::pick_loop() {
    return *loops_[next_++ % loops_.size()];
}

WokenReads& ApiPump::pick_woken() {
    return *woken_[next_++ % woken_.size()];
}

api::Context ApiPump::context(const Asker& asker) {
    api::Context out = backend_.context();
    out.vouched = asker.admitted;
    return out;
}

// ---- who answers

bool ApiPump::needs_evaluator_thread(const api::Request& request) {
    const auto has_policies = [this] {
        const state::Snapshot state = backend_.context().state;
        if (!state) {
            return false;
        }
        auto policies = state::sentinel_policies(state);
        return policies.begin() != policies.end();
    };
    return runs_evaluator(request, has_policies) && !evaluators_.is_pool_thread();
}

void ApiPump::serve(api::Request request, std::shared_ptr<ResponseSink> sink) {
    io::prepare_thread_for_crash();
    if (!running_) {
        sink->respond(api::text_response(503, "the agent is shutting down"));
        return;
    }
    if (needs_evaluator_thread(request)) {
        if (!evaluators_.post([this, r = std::move(request), sink]() mutable {
                serve(std::move(r), std::move(sink));
            })) {
            sink->respond(evaluators_busy());
        }
        return;
    }
    Asker asker{.sink = std::move(sink)};
    const api::Found found = api::find_route(request.method, request.path);
    if (found.route == nullptr) {
        carry_out(api::handle(request, backend_.context()), std::move(asker));
        return;
    }
    const api::Route& route = *found.route;
    if (const std::string region = region_elsewhere(*this, request, route); !region.empty()) {
        api::name_region(request, region);
        if (has_way_to(*this, region)) {
            forward_to_region(std::move(request), std::move(asker), region);
        } else if (backend_.is_server() &&
                   (backend_.leader().self || route.where == api::Where::Local)) {
            asker.sink->respond(api::error_response(500, api::unknown_region()));
        } else {
            forward(std::move(request), std::move(asker));  // The leader may know more.
        }
        return;
    }
    if (route.where == api::Where::Local) {
        serve_local(*this, std::move(request), route, std::move(asker));
        return;
    }
    const bool leads = backend_.is_server() && backend_.leader().self;
    const bool stale = backend_.is_server() && asks_stale(request);
    if (stale && (leads || route.where == api::Where::Server)) {
        asker.sink->on_local_route(request.method, route);
        carry_out(api::handle(request, backend_.context()), std::move(asker));
    } else if (leads) {
        asker.sink->on_local_route(request.method, route);
        answer_here(std::move(request), std::move(asker));
    } else {
        if (route.parameters.find("node_id") != std::string_view::npos) {
            api::name_own_node(request, route, backend_.context());
        }
        forward(std::move(request), std::move(asker));
    }
}

void ApiPump::serve_forwarded(
    api::Request request, std::shared_ptr<ResponseSink> sink, const std::function<void()>& not_leader
) {
    io::prepare_thread_for_crash();
    if (!running_) {
        not_leader();
        return;
    }
    if (needs_evaluator_thread(request)) {
        if (!evaluators_.post([this, r = std::move(request), sink, not_leader]() mutable {
                serve_forwarded(std::move(r), std::move(sink), not_leader);
            })) {
            sink->respond(evaluators_busy());
        }
        return;
    }
    const bool leads = backend_.leader().self;
    // What is asked of this server by its name needs no leader.
    const api::Found found = api::find_route(request.method, request.path);
    const bool local = found.route != nullptr && found.route->where == api::Where::Local;
    if (recorder_ && !request.header(kRecordedHeader) &&
        (leads || local || request.header(kRegionHop))) {
        recorder_(
            std::move(request),
            std::move(sink),
            [this, not_leader](api::Request recorded, std::shared_ptr<ResponseSink> recording) {
                serve_forwarded(std::move(recorded), std::move(recording), not_leader);
            }
        );
        return;
    }
    Asker asker{.sink = std::move(sink)};
    // From an agent of this region that knows no way to the other one.
    if (found.route != nullptr && !request.header(kRegionHop)) {
        const std::string region = region_elsewhere(*this, request, *found.route);
        if (!region.empty() && has_way_to(*this, region)) {
            api::name_region(request, region);
            forward_to_region(std::move(request), std::move(asker), region);
            return;
        }
    }
    if (leads && found.route != nullptr) {
        asker.sink->on_local_route(request.method, *found.route);
    }
    if (local) {
        const api::Context context = backend_.context();
        const api::OtherAgent other = api::other_agent(request, *found.route, context);
        if (leads && !other.address.empty()) {
            forward(std::move(request), std::move(asker), other.address);
            return;
        }
        if (leads || (!other.leader && other.address.empty())) {
            carry_out(api::handle(request, context), std::move(asker));
            return;
        }
    }
    if (leads) {
        answer_here(std::move(request), std::move(asker));
    } else if (request.header(kRegionHop) && asks_stale(request) && found.route != nullptr &&
               found.route->where == api::Where::Server) {
        asker.sink->on_local_route(request.method, *found.route);
        carry_out(api::handle(request, backend_.context()), std::move(asker));
    } else if (request.header(kRegionHop)) {
        std::erase_if(request.headers, [](const api::NameValue& one) {
            return one.name == kRegionHop;
        });
        forward(std::move(request), std::move(asker));
    } else {
        not_leader();
    }
}

void ApiPump::forward(api::Request request, Asker asker, std::string address) {
    ForwardedRequest::begin(
        *this, std::move(asker), std::move(request), {.address = std::move(address)}
    );
}

void ApiPump::forward_to_region(api::Request request, Asker asker, const std::string& region) {
    ForwardedRequest::begin(*this, std::move(asker), std::move(request), {.region = region});
}

// ---- answering here

void ApiPump::answer_here(api::Request request, Asker asker) {
    const bool is_newest = backend_.holds_newest();
    const api::Context current = context(asker);
    if (forward_global_write(*this, request, current, asker)) {
        return;
    }
    if (!is_newest && request.method == "GET") {
        ConfirmedRequest::begin(*this, std::move(asker), std::move(request));
        return;
    }
    api::Outcome outcome = api::handle(request, current);
    // A command meets the newest state when it is applied; an answer without one has to come from
    // it.
    const bool is_too_old = !is_newest && std::holds_alternative<api::Response>(outcome);
    // The clock is looked at after reading: whoever was stopped in between asks a quorum.
    if (is_too_old || (is_decided(outcome) && io::now() >= backend_.read_lease())) {
        ConfirmedRequest::begin(*this, std::move(asker), std::move(request));
        return;
    }
    carry_out(std::move(outcome), std::move(asker), std::move(request));
}

void ApiPump::carry_out(api::Outcome outcome, Asker asker, std::optional<api::Request> request) {
    if (auto* response = std::get_if<api::Response>(&outcome)) {
        asker.sink->respond(std::move(*response));
    } else if (auto* stream = std::get_if<api::Stream>(&outcome)) {
        StreamedResponse::begin(*this, std::move(asker), std::move(*stream), std::move(request));
    } else if (auto* session = std::get_if<api::Session>(&outcome)) {
        SessionResponse::begin(*this, std::move(asker), std::move(*session));
    } else {
        auto& parked = std::get<api::Parked>(outcome);
        if (std::holds_alternative<api::WaitChange>(parked.on)) {
            ParkedRead::begin(*this, std::move(asker), std::move(parked), std::move(request));
        } else if (std::holds_alternative<api::WaitProposal>(parked.on)) {
            propose_and_respond(*this, std::move(asker), std::move(parked));
        } else {
            AwaitedCall::begin(*this, std::move(asker), std::move(parked), std::move(request));
        }
    }
}

}  // namespace nl::agent
