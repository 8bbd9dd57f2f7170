// Tests loading certificates from variables.

#include "agent/publishing/certificate_watch.h"

#include "io/certificates.h"
#include "wire/value_json.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <future>
#include <utility>

namespace nl::agent {
namespace {

std::string variable(const std::string& name) {
    const auto authority = io::make_authority({.name = {.common_name = "test"}});
    const auto leaf =
        io::make_leaf({.name = {.common_name = name}, .dns_names = {name}}, *authority);
    return wire::write_json(Value(
        Value::Map{{"Items", Value::Map{{"certificate", leaf->certificate}, {"key", leaf->key}}}}
    ));
}

TEST(CertificateWatch, AnUnreadableCertificateDoesNotBlockTheOthers) {
    const std::string readable = variable("www.example.org");
    std::promise<void> asked;
    const auto answer = [&](const api::Request& request) -> std::pair<int, std::string> {
        if (request.path == "/v1/vars") {
            return {
                200,
                R"([{"Path":"certificates/a","ModifyIndex":1},{"Path":"certificates/b","ModifyIndex":2}])"
            };
        }
        if (request.path == "/v1/var/certificates/a") {
            return {403, "Permission denied"};
        }
        asked.set_value();
        return {200, readable};
    };
    PublishSettings settings;
    settings.variables = "certificates";
    settings.variables_namespace = "default";
    balancer::Certificates certificates;
    {
        CertificateWatch watch(
            settings,
            [&](const api::Request& request, const std::shared_ptr<ResponseSink>& sink) {
                auto [status, body] = answer(request);
                sink->respond({.status = status, .headers = {}, .body = std::move(body)});
            },
            [&](const CertificateSet& set) {
                certificates.replace(set.certificates);
                return certificates.in_use();
            },
            {}
        );
        watch.start();
        asked.get_future().wait();
        // The destructor waits for the current round.
    }
    EXPECT_TRUE(certificates.has_name("www.example.org"));
}

}  // namespace
}  // namespace nl::agent
