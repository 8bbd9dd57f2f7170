#include "agent/audit/audit_middleware.h"

#include "agent/http/buffered_response.h"
#include "api/access/audited.h"
#include "api/handling/access.h"
#include "api/handling/body.h"
#include "api/status.h"
#include "crypto/hash.h"
#include "io/clock.h"
#include "io/entropy.h"
#include "wire/value_json.h"

#include <algorithm>
#include <atomic>
#include <utility>

namespace nl::agent {
namespace {

/// Matches the token cache TTL of Nomad's clients.
constexpr Duration kCallerCacheTtl = seconds(30);
constexpr std::size_t kCallerCacheMax = 1'000;

Error not_recorded(const Error& why) {
    return {
        ErrorCode::Unavailable, "request rejected: failed to write to the audit log: " + why.message
    };
}

/// Returns the error message of a response. JSON bodies are omitted, because a conflict response
/// contains the variable.
std::string error_of(const api::Response& response) {
    constexpr std::int64_t kFirstError = 400;
    const BytesView text = response.content();
    const bool is_sentence = !text.starts_with('{') && !text.starts_with('[');
    return response.status >= kFirstError && is_sentence
               ? std::string(text.substr(0, audit::kTextMax))
               : std::string();
}

/// A request's completion record. It is written once, at the latest when the request is abandoned.
class CompletionRecord {
public:
    CompletionRecord(std::shared_ptr<AuditLog> log, audit::Event event)
        : log_(std::move(log)), event_(std::move(event)) {}

    void know(audit::Auth auth) {
        const std::lock_guard lock(mutex_);
        event_.auth = std::move(auth);
    }
    /// Returns the line, or "" if it was already taken or is filtered out.
    std::string take(const audit::Outcome& outcome) {
        const std::lock_guard lock(mutex_);
        if (std::exchange(is_taken_, true) ||
            log_->is_filtered_out(
                event_.endpoint, event_.operation, audit::Stage::OperationComplete
            )) {
            return {};
        }
        return audit::event_line(event_, io::wall_now(), outcome);
    }
    /// Writes the line without waiting.
    void tell(const audit::Outcome& outcome) {
        if (std::string line = take(outcome); !line.empty()) {
            log_->write(std::move(line), {});
        }
    }

private:
    std::shared_ptr<AuditLog> log_;
    std::mutex mutex_;
    audit::Event event_;
    bool is_taken_{false};
};

}  // namespace

/// Wraps a response sink to log the outcome of the request.
class AuditedSink final : public ResponseSink {
public:
    AuditedSink(
        std::shared_ptr<ResponseSink> sink,
        std::shared_ptr<AuditMiddleware> door,
        audit::Event event,
        bool token_follows
    )
        : sink_(std::move(sink)),
          door_(std::move(door)),
          last_(std::make_shared<CompletionRecord>(door_->log_, std::move(event))),
          token_follows_(token_follows) {}
    AuditedSink(const AuditedSink&) = delete;
    AuditedSink& operator=(const AuditedSink&) = delete;
    ~AuditedSink() override {
        last_->tell({.status = status_, .error = "the client disconnected"});
    }

    void on_local_route(std::string_view method, const api::Route& route) override {
        sink_->on_local_route(method, route);
    }
    void respond(api::Response response) override {
        std::string line = last_->take({.status = response.status, .error = error_of(response)});
        if (line.empty()) {
            sink_->respond(std::move(response));
            return;
        }
        // Write the line before responding, so the client can find it. Respond even if the write
        // fails, because the operation has already taken effect.
        auto held = std::make_shared<api::Response>(std::move(response));
        door_->write(std::move(line), [sink = sink_, held](const Result<void>&) {
            sink->respond(std::move(*held));
        });
    }
    void start_stream(std::int64_t status, std::vector<api::NameValue> headers) override {
        status_ = status;
        sink_->start_stream(status, std::move(headers));
    }
    bool write(Bytes chunk) override { return sink_->write(std::move(chunk)); }
    void end() override {
        last_->tell({.status = status_, .error = {}});
        sink_->end();
    }
    void abort() override {
        last_->tell({.status = status_, .error = "the response was aborted"});
        sink_->abort();
    }
    void on_close(std::function<void()> callback) override { sink_->on_close(std::move(callback)); }
    void on_writable(std::function<void()> callback) override {
        sink_->on_writable(std::move(callback));
    }
    bool start_session(std::function<void(Bytes)> on_message) override {
        constexpr std::int64_t kSwitchingProtocols = 101;
        status_ = kSwitchingProtocols;
        if (!token_follows_) {
            return sink_->start_session(std::move(on_message));
        }
        // A browser authenticates in its first message.
        return sink_->start_session([door = door_,
                                     last = last_,
                                     first = true,
                                     on = std::move(on_message)](Bytes text) mutable {
            if (std::exchange(first, false)) {
                const auto handshake = wire::parse_json(text);
                api::Request asked;
                asked.headers.push_back(
                    {"x-nomad-token", handshake ? api::text_member(*handshake, "auth_token") : ""}
                );
                door->identify(asked, [last](audit::Auth auth) { last->know(std::move(auth)); });
            }
            on(std::move(text));
        });
    }
    bool send_message(Bytes message) override { return sink_->send_message(std::move(message)); }
    void close_session(std::uint16_t code, std::string reason) override {
        constexpr std::uint16_t kNormal = 1000;
        constexpr std::uint16_t kPolicyViolation = 1008;
        constexpr std::int64_t kForbidden = 403;
        last_->tell(
            {.status = code == kPolicyViolation ? kForbidden : status_.load(),
             .error = code == kNormal ? "" : reason}
        );
        sink_->close_session(code, std::move(reason));
    }
    void hold_input(bool held) override { sink_->hold_input(held); }

private:
    std::shared_ptr<ResponseSink> sink_;
    std::shared_ptr<AuditMiddleware> door_;
    std::shared_ptr<CompletionRecord> last_;
    bool token_follows_;
    std::atomic<std::int64_t> status_{0};
};

AuditMiddleware::AuditMiddleware(ApiPump& pump, std::shared_ptr<AuditLog> log, std::string address)
    : pump_(pump), log_(std::move(log)), address_(std::move(address)) {}

audit::Event AuditMiddleware::new_event(std::string operation) const {
    audit::Event out;
    out.id = io::random_uuid().str();
    out.request_id = io::random_uuid().str();
    out.timestamp = io::wall_now();
    out.operation = std::move(operation);
    out.own_address = address_;
    return out;
}

void AuditMiddleware::record(const audit::Event& event, Then then) {
    if (log_->is_filtered_out(event.endpoint, event.operation, audit::Stage::OperationReceived)) {
        then({});
        return;
    }
    write(audit::event_line(event, io::wall_now(), std::nullopt), std::move(then));
}

void AuditMiddleware::write(std::string line, Then then) {
    if (!log_->is_enforced()) {
        log_->write(std::move(line), {});
        then({});
        return;
    }
    // The continuation runs here if the write completes synchronously. It never runs on the writer
    // thread.
    struct Race {
        std::atomic<bool> decided{false};
        Result<void> written;
        Then then;
    };
    auto race = std::make_shared<Race>();
    race->then = std::move(then);
    log_->write(std::move(line), [this, race](const Result<void>& written) {
        race->written = written;
        if (race->decided.exchange(true)) {
            pump_.pick_loop().must_post([race] { race->then(race->written); });
        }
    });
    if (race->decided.exchange(true)) {
        race->then(race->written);
    }
}

void AuditMiddleware::serve(
    api::Request request, std::shared_ptr<ResponseSink> sink, Answer answer
) {
    auto event = std::make_shared<audit::Event>(new_event(request.method));
    std::vector<std::pair<std::string, std::string>> query;
    for (const api::NameValue& field : request.query) {
        query.emplace_back(field.name, field.value);
    }
    event->endpoint = audit::redacted_endpoint(request.path, query);
    api::AuditedObject object = api::object_of(request);
    event->object = std::move(object.name);
    event->namespace_ = request.param("namespace").value_or("");
    if (event->namespace_.empty()) {
        event->namespace_ = object.namespace_.empty() ? "default" : std::move(object.namespace_);
    }
    event->remote_address = request.peer;
    event->user_agent = request.header("user-agent").value_or("");
    const bool token_follows = request.param("ws_handshake").value_or("") == "true";
    auto waiting = std::make_shared<api::Request>(std::move(request));
    identify(
        *waiting,
        [self = shared_from_this(),
         event,
         token_follows,
         waiting,
         sink = std::move(sink),
         answer = std::move(answer)](audit::Auth auth) mutable {
            event->auth = std::move(auth);
            self->record(
                *event,
                [self, event, token_follows, waiting, sink, answer](const Result<void>& written) {
                    if (!written) {
                        sink->respond(api::error_response(500, not_recorded(written.error())));
                        return;
                    }
                    waiting->headers.push_back({std::string(kRecordedHeader), event->request_id});
                    answer(
                        std::move(*waiting),
                        std::make_shared<AuditedSink>(sink, self, *event, token_follows)
                    );
                }
            );
        }
    );
}

void AuditMiddleware::serve(io::batch_queue::CallInfo call, io::batch_queue::GoOn go_on) {
    audit::Event event = new_event("POST");
    event.endpoint = std::move(call.method);
    event.namespace_ = "default";
    event.remote_address = std::move(call.peer);
    event.object = std::move(call.object);
    // These calls carry no token, so only a certificate can identify the caller.
    if (call.names.empty()) {
        event.auth = {.accessor_id = "anonymous", .name = "Anonymous Token", .type = "client"};
    } else {
        event.auth = {.name = call.names.front(), .type = "certificate"};
    }
    const auto last = std::make_shared<CompletionRecord>(log_, event);
    record(event, [last, go_on = std::move(go_on)](const Result<void>& written) {
        if (!written) {
            go_on(std::unexpected(not_recorded(written.error())));
            return;
        }
        go_on([last](const Result<void>& result) {
            last->tell(
                {.status = result ? 200 : api::http_status(result.error().code),
                 .error = result ? "" : result.error().message}
            );
        });
    });
}

void AuditMiddleware::identify(const api::Request& request, Known known) {
    const api::Context context = pump_.backend().context();
    const std::string_view secret = api::token_of(request);
    if (context.state || secret.empty() || !context.agent->acl_enabled) {
        known(api::auth_of(secret, context));
        return;
    }
    {
        const std::lock_guard lock(mutex_);
        const auto found = callers_.find(crypto::sha256(secret));
        if (found != callers_.end() && io::now() < found->second.until) {
            audit::Auth auth = found->second.auth;
            known(std::move(auth));
            return;
        }
    }
    ask_server(request, std::move(known));
}

namespace {

/// Extracts the token's identity from a server's response.
audit::Auth caller_in(const api::Response& response) {
    constexpr std::int64_t kRefused = 403;
    auto auth = decode<audit::Auth>(response.content());
    if (response.status == 200 && auth) {
        return std::move(*auth);
    }
    audit::Auth unknown;
    unknown.name = response.status == kRefused ? std::string(api::kUnknownCaller)
                                               : "unknown: no server was reachable";
    return unknown;
}

}  // namespace

void AuditMiddleware::ask_server(const api::Request& request, Known known) {
    api::Request question;
    question.method = "GET";
    question.path = "/v1/acl/admission";
    question.raw_path = question.path;
    // Any valid caller may query the leader.
    question.query = {{"method", "GET"}, {"path", "/v1/status/leader"}, {"who", ""}};
    question.headers = {
        {"x-nomad-token", std::string(api::token_of(request))},
        {std::string(kRecordedHeader), "who"}
    };
    std::string digest = crypto::sha256(api::token_of(request));
    pump_.forward(
        std::move(question),
        {.sink = std::make_shared<BufferedResponse>([self = shared_from_this(),
                                                     digest,
                                                     known = std::move(known
                                                     )](const api::Response& response) {
             audit::Auth auth = caller_in(response);
             if (!auth.type.empty()) {
                 const std::lock_guard lock(self->mutex_);
                 if (self->callers_.size() >= kCallerCacheMax) {
                     self->callers_.clear();
                 }
                 self->callers_[digest] = {auth, io::now() + kCallerCacheTtl};
             }
             // Avoid blocking the shared thread of the server connection.
             self->pump_.pick_loop().must_post([known, auth] { known(auth); });
         })}
    );
}

}  // namespace nl::agent
