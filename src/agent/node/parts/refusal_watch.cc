#include "agent/node/parts/refusal_watch.h"

#include "agent/config/client_options.h"
#include "agent/http/buffered_response.h"
#include "io/clock.h"

#include <algorithm>
#include <utility>

namespace nl::agent {
namespace {

/// Each request reads all jobs, so a busy cluster must not cause one for every change.
constexpr Duration kNeedsInterval = minutes(1);

}  // namespace

std::vector<model::NodeProblem> RefusalWatch::problems() {
    std::optional<api::Response> response;
    {
        const std::scoped_lock lock(inbox_->mutex);
        response = std::exchange(inbox_->response, std::nullopt);
    }
    // A node that has just started may have asked before it was connected.
    if (response && response->status >= 500) {
        next_request_ = std::min(next_request_, io::now());
    }
    if (response && response->status == 200) {
        const auto needs = decode<api::JobNeeds>(response->content());
        problems_ = default_refusals(
            setup_->options.agent_config,
            {.needs = needs.value_or(api::JobNeeds()), .environment = host_environment()}
        );
        // A node's problems have commands as their fix. Without one, they refer to `doctor`.
        for (model::NodeProblem& problem : problems_) {
            problem.fix.clear();
        }
    }
    if (io::now() >= next_request_) {
        next_request_ = io::now() + kNeedsInterval;
        request_needs();
    }
    return problems_;
}

void RefusalWatch::request_needs() {
    api::Request request;
    request.method = "GET";
    request.path = request.raw_path = fmt::format("/v1/node/{}/needs", setup_->identity.id);
    request.query = {{"stale", "true"}};
    request.headers.push_back({"x-nomad-token", setup_->identity.secret.str()});
    const auto deliver = [inbox = inbox_](api::Response response) {
        const std::scoped_lock lock(inbox->mutex);
        inbox->response = std::move(response);
    };
    setup_->options.ask_api(std::move(request), std::make_shared<BufferedResponse>(deliver));
}

}  // namespace nl::agent
