#pragma once
// A route that this agent answers itself, asked of an agent without a server, which cannot know
// tokens: a server is asked whether the caller may (`/v1/acl/admission`). This takes that server's
// answer; once it is a yes, the request is handled here.

#include "agent/http/api_pump.h"

namespace nl::agent {

class AdmittedRequest final : public AnswerSink {
public:
    /// Any thread.
    static void begin(ApiPump& pump, Asker asker, api::Request request);

    AdmittedRequest(ApiPump& pump, Asker asker, api::Request request)
        : pump_(pump), asker_(std::move(asker)), request_(std::move(request)) {}

    void respond(api::Response response) override;
    void on_close(std::function<void()> callback) override {
        asker_.sink->on_close(std::move(callback));
    }
    // A server answers this question in one piece.
    void start_stream(std::int64_t, std::vector<api::NameValue>) override { abort(); }
    bool write(Bytes) override { return false; }
    void end() override {}
    void abort() override;
    void on_writable(std::function<void()>) override {}
    bool start_session(std::function<void(Bytes)>) override { return false; }
    bool send_message(Bytes) override { return false; }
    void close_session(std::uint16_t, std::string) override {}

private:
    ApiPump& pump_;
    Asker asker_;
    api::Request request_;
};

}  // namespace nl::agent
