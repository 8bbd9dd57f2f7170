#include "agent/publishing/wanted_sites.h"

#include "agent/http/buffered_response.h"
#include "base/value_access.h"
#include "wire/value_json.h"

namespace nl::agent {
namespace {

constexpr Duration kWantedSitesWait = minutes(1);
constexpr Duration kWantedSitesTimeout = minutes(2);
constexpr Duration kWantedSitesRetry = seconds(5);

}  // namespace

bool WantedSites::poll(const Uuid& node, const Uuid& secret, Instant now) {
    if (response_.valid() &&
        response_.wait_for(std::chrono::seconds(0)) == std::future_status::ready) {
        return take(response_.get(), now);
    }
    if (now < next_request_) {
        return false;
    }
    next_request_ = now + kWantedSitesTimeout;
    api::Request request;
    request.method = "GET";
    request.path = request.raw_path = "/v1/operator/publishing/node/" + node.str();
    request.query = {{"index", index_}, {"wait", to_string(kWantedSitesWait)}, {"stale", "true"}};
    request.headers.push_back({"x-nomad-token", secret.str()});
    promise_ = std::make_shared<std::promise<api::Response>>();
    response_ = promise_->get_future();
    const auto deliver = [promise = promise_](api::Response response) {
        promise->set_value(std::move(response));
    };
    ask_(std::move(request), std::make_shared<BufferedResponse>(deliver));
    return false;
}

bool WantedSites::take(const api::Response& response, Instant now) {
    has_response_ = true;
    const Value body = wire::parse_json(response.body).value_or(Value());
    if (response.status != 200 || body.as_map() == nullptr) {
        next_request_ = now + kWantedSitesRetry;
        return false;
    }
    next_request_ = now;
    for (const api::NameValue& header : response.headers) {
        index_ = header.name == "X-Nomad-Index" ? header.value : index_;
    }
    std::vector<std::string> tags;
    for (const auto& [ns, listed] : *body.as_map()) {
        for (std::string& tag : text_list_at(body, {ns})) {
            const auto route = routing::read_tag(tag).value_or(std::nullopt);
            if (route && routing::Routes::may_publish(allowed_, ns, route->host)) {
                tags.push_back(std::move(tag));
            }
        }
    }
    tags_.swap(tags);
    return tags_ != tags;
}

}  // namespace nl::agent
