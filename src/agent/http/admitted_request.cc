#include "agent/http/admitted_request.h"

#include "api/routes.h"
#include "api/status.h"

#include <utility>

namespace nl::agent {

void AdmittedRequest::begin(ApiPump& pump, Asker asker, api::Request request) {
    api::Request question;
    question.method = "GET";
    question.path = "/v1/acl/admission";
    question.raw_path = question.path;
    question.headers = request.headers;
    question.peer = request.peer;
    question.query = {{"method", request.method}, {"path", request.path}};
    if (const auto ns = request.param("namespace")) {
        question.query.push_back({"namespace", std::string(*ns)});
    }
    auto admitted = std::make_shared<AdmittedRequest>(pump, std::move(asker), std::move(request));
    pump.forward(std::move(question), {.sink = std::move(admitted)});
}

void AdmittedRequest::respond(api::Response response) {
    if (response.status != 200) {
        asker_.sink->respond(std::move(response));
        return;
    }
    asker_.admitted = true;
    // Avoid blocking the shared thread of the server connection.
    pump_.pick_loop().must_post(
        [&pump = pump_, asker = std::move(asker_), request = std::move(request_)]() mutable {
            api::Outcome outcome = api::handle(request, pump.context(asker));
            pump.carry_out(std::move(outcome), std::move(asker));
        }
    );
}

void AdmittedRequest::abort() {
    asker_.sink->respond(
        api::text_response(500, "the server's authorization response was interrupted")
    );
}

}  // namespace nl::agent
