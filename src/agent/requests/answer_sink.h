#pragma once
// Where the answer to a request goes: an HTTP connection (agent/http/http_sink.h), a server that
// forwarded the request (agent/http/rpc_sink.h), or a part of this agent that asked.

#include "api/request.h"
#include "base/bytes.h"
#include "telemetry/traces/trace_context.h"

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

namespace nl::api {
struct Route;
}  // namespace nl::api

namespace nl::agent {

/// Exactly one of respond, start_stream and start_session is called, once. Any thread.
class AnswerSink {
public:
    virtual ~AnswerSink() = default;
    /// This agent answers the request, and does not pass it on. Maybe several times, before
    /// anything is answered.
    virtual void answers_here(std::string_view /*method*/, const api::Route& /*route*/) {}
    /// The step that whoever answers works for; empty outside of traces.
    virtual telemetry::TraceContext trace() const { return {}; }
    virtual void respond(api::Response response) = 0;
    virtual void start_stream(std::int64_t status, std::vector<api::NameValue> headers) = 0;
    /// False: not taken, the receiver is gone or slow; on_writable tells when to go on.
    virtual bool write(Bytes chunk) = 0;
    virtual void end() = 0;
    virtual void abort() = 0;
    /// Called once if the client leaves before the answer is complete, at once if it has left. The
    /// last callback given counts.
    virtual void on_close(std::function<void()> callback) = 0;
    virtual void on_writable(std::function<void()> callback) = 0;

    /// Begins a session; its messages come one after another. False: the request asks for none (it
    /// has been answered).
    virtual bool start_session(std::function<void(Bytes)> on_message) = 0;
    /// As write.
    virtual bool send_message(Bytes message) = 0;
    virtual void close_session(std::uint16_t code, std::string reason) = 0;
    /// While held, the session's client is brought to a stop; some messages may still come.
    virtual void hold_input(bool) {}
};

}  // namespace nl::agent
