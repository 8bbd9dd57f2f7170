#include "agent/node/self_drain.h"

#include "agent/http/buffered_response.h"
#include "base/value_access.h"
#include "io/clock.h"
#include "wire/value_json.h"

#include <future>
#include <thread>
#include <utility>

namespace nl::agent {
namespace {

constexpr Duration kDefaultDeadline = hours(1);
/// What the servers may take to tell of the deadline they have set.
constexpr Duration kAfterDeadline = seconds(5);
constexpr std::chrono::milliseconds kAnswerLook{100};
/// Between two questions when the first one told nothing new.
constexpr std::chrono::seconds kRetry{1};

Result<api::Response> ask(const SelfDrain& drain, api::Request request) {
    request.raw_path = request.path;
    request.headers.push_back({"x-nomad-token", drain.secret.str()});
    const auto answered = std::make_shared<std::promise<api::Response>>();
    std::future<api::Response> answer = answered->get_future();
    drain.ask(
        std::move(request), std::make_shared<BufferedResponse>([answered](api::Response response) {
            answered->set_value(std::move(response));
        })
    );
    while (answer.wait_for(kAnswerLook) != std::future_status::ready) {
        if (drain.hurried()) {
            return fail(ErrorCode::Aborted, "the wait for the drain was interrupted");
        }
    }
    api::Response response = answer.get();
    if (response.status != 200) {
        return fail(ErrorCode::Unavailable, "{}", response.body);
    }
    return response;
}

std::string index_of(const api::Response& response) {
    for (const api::NameValue& header : response.headers) {
        if (header.name == "X-Nomad-Index") {
            return header.value;
        }
    }
    return "0";
}

bool drains(const api::Response& response) {
    const auto node = wire::parse_json(response.body);
    if (!node || node->as_map() == nullptr) {
        return true;
    }
    const auto found = node->as_map()->find("DrainStrategy");
    return found != node->as_map()->end() && !found->second.is_null();
}

}  // namespace

Duration drain_deadline(const DrainConfig& how) {
    return how.force.value_or(false) ? Duration{-1} : how.deadline.value_or(kDefaultDeadline);
}

Result<void> drain_self(const SelfDrain& drain) {
    const Duration deadline = drain_deadline(drain.how);
    const std::string path = "/v1/node/" + drain.node.str();
    api::Request begin;
    begin.method = "PUT";
    begin.path = path + "/drain";
    begin.body = wire::write_json(Value::Map{
        {"DrainSpec",
         Value::Map{
             {"Deadline", deadline.ns},
             {"IgnoreSystemJobs", drain.how.ignore_system_jobs.value_or(false)}
         }},
        {"MarkEligible", false},
        {"Meta", Value::Map{{"message", "shutting down"}}}
    });
    NL_TRY_VOID(ask(drain, std::move(begin)));
    const Instant end = deadline.ns > 0 ? io::now() + deadline + kAfterDeadline : Instant::max();
    std::string index = "0";
    while (io::now() < end) {
        api::Request look;
        look.method = "GET";
        look.path = path;
        look.query = {{"index", index}, {"wait", "10s"}};
        const auto seen = ask(drain, std::move(look));
        // Servers that are gone may refuse at once, time and again.
        if ((!seen && seen.error().code == ErrorCode::Aborted) || drain.hurried()) {
            return fail(ErrorCode::Aborted, "the wait for the drain was interrupted");
        }
        if (seen && !drains(*seen)) {
            return {};
        }
        const std::string next = seen ? index_of(*seen) : index;
        if (next == index) {
            std::this_thread::sleep_for(kRetry);
        }
        index = next;
    }
    return fail(ErrorCode::Timeout, "timed out waiting for the servers to complete the drain");
}

void await_node_attribute(const SelfDrain& node, const char* name) {
    while (!node.hurried()) {
        api::Request request;
        request.method = "GET";
        request.path = "/v1/node/" + node.node.str();
        const auto response = ask(node, std::move(request));
        const Value stored = wire::parse_json(response ? response->body : "").value_or(Value());
        if (value_at(stored, {"Attributes", name}) != nullptr) {
            return;
        }
        std::this_thread::sleep_for(kAnswerLook);
    }
}

}  // namespace nl::agent
