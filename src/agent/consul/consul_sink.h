#pragma once

#include "agent/http/http_sink.h"
#include "api/consul/consul.h"

#include <utility>

namespace nl::agent {

/// Translates the responses of Consul routes, which do not stream.
class ConsulSink final : public ResponseSink {
public:
    ConsulSink(std::shared_ptr<io::http::Responder> responder, bool stale)
        : http_(std::move(responder)), stale_(stale) {}

    void on_local_route(std::string_view method, const api::Route& route) override {
        http_.on_local_route(method, route);
    }
    void respond(api::Response response) override {
        api::consul::translate_response(response, stale_);
        http_.respond(std::move(response));
    }
    void start_stream(std::int64_t status, std::vector<api::NameValue> headers) override {
        // A forwarded response may still arrive in chunks.
        api::Response head{status, std::move(headers), {}};
        api::consul::translate_response(head, stale_);
        http_.start_stream(status, std::move(head.headers));
    }
    bool write(Bytes chunk) override { return http_.write(std::move(chunk)); }
    void end() override { http_.end(); }
    void abort() override { http_.abort(); }
    void on_close(std::function<void()> callback) override { http_.on_close(std::move(callback)); }
    void on_writable(std::function<void()> callback) override {
        http_.on_writable(std::move(callback));
    }
    bool start_session(std::function<void(Bytes)>) override { return false; }
    bool send_message(Bytes) override { return false; }
    void close_session(std::uint16_t, std::string) override {}

private:
    HttpSink http_;
    bool stale_;
};

}  // namespace nl::agent
