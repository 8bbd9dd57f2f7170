#include "agent/publishing/wanted_sites.h"

#include "agent/http/buffered_response.h"
#include "base/value_access.h"
#include "io/files.h"
#include "io/log.h"
#include "wire/value_json.h"

namespace nl::agent {
namespace {

constexpr Duration kWantedSitesWait = minutes(1);
constexpr Duration kWantedSitesTimeout = minutes(2);
constexpr Duration kWantedSitesRetry = seconds(5);

std::string host_of_tag(const std::string& tag) {
    const auto route = routing::read_tag(tag).value_or(std::nullopt);
    return route ? route->host : "";
}

}  // namespace

WantedSites::WantedSites(
    CertificateWatch::Ask ask, routing::Routes::Allowed allowed, std::string file
)
    : ask_(std::move(ask)), allowed_(std::move(allowed)), file_(std::move(file)) {
    if (const auto stored = io::read_file(file_)) {
        closed_ = decode<ClosedSites>(*stored).value_or(ClosedSites{});
    }
}

bool WantedSites::poll(const Uuid& node, const Uuid& secret, Instant now) {
    const bool has_changed =
        response_.valid() &&
        response_.wait_for(std::chrono::seconds(0)) == std::future_status::ready &&
        take(response_.get(), now);
    if (now >= next_request_) {
        request_sites(node, secret, now);
    }
    return has_changed;
}

void WantedSites::request_sites(const Uuid& node, const Uuid& secret, Instant now) {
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
    routing::HostsByNamespace hosts;
    for (const auto& [ns, listed] : *body.as_map()) {
        for (const std::string& tag : text_list_at(body, {ns})) {
            if (const std::string host = host_of_tag(tag); !host.empty() && !tag.contains("${")) {
                hosts[ns].insert(host);
            }
        }
        std::ranges::move(publishable(ns, text_list_at(body, {ns})), std::back_inserter(tags));
    }
    tags_.swap(tags);
    hosts_.swap(hosts);
    return take_closed(body) || tags_ != tags || hosts_ != hosts;
}

void WantedSites::drop_foreign_routes(routing::Instance& instance) {
    const std::string& ns = instance.namespace_;
    std::erase_if(instance.tags, [&](const std::string& tag) {
        const std::string host = allowed_.empty() ? host_of_tag(tag) : "";
        const bool is_foreign = !host.empty() && routing::is_foreign_host(hosts_, ns, host);
        if (is_foreign && reported_.insert(ns).second) {
            io::log_warn(
                "publish",
                "cannot publish service \"{}\" in namespace \"{}\" as {}: the name belongs to "
                "another namespace; share it with client.publish.allow",
                instance.service,
                ns,
                host
            );
        }
        return is_foreign;
    });
}

std::vector<std::string> WantedSites::publishable(
    const std::string& ns, std::vector<std::string> tags
) const {
    std::erase_if(tags, [&](const std::string& tag) {
        const auto route = routing::read_tag(tag).value_or(std::nullopt);
        return !route || !routing::Routes::may_publish(allowed_, ns, route->host);
    });
    return tags;
}

bool WantedSites::take_closed(const Value& body) {
    ClosedSites closed;
    for (const Value& job : list_at(body, {api::kMaintenanceMember, "Jobs"})) {
        const std::string ns = text_at(job, {"Namespace"});
        closed.revision = text_at(body, {api::kMaintenanceMember, "Revision"});
        closed.jobs.push_back(
            {ns,
             text_at(job, {"ID"}),
             publishable(ns, text_list_at(job, {"Tags"})),
             text_at(job, {"Page"})}
        );
    }
    if (closed == closed_) {
        return false;
    }
    closed_ = std::move(closed);
    // An earlier release would never update the file, so none remains without a need.
    const auto stored = closed_.jobs.empty() ? io::remove_file(file_)
                                             : io::write_file_atomic(file_, encode(closed_));
    if (!stored) {
        io::log_warn("publish", "cannot store the maintenance mode: {}", stored.error().message);
    }
    return true;
}

}  // namespace nl::agent
