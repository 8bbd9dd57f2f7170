#include "agent/member_browsers.h"

#include "api/handling/access.h"
#include "api/member_peer.h"
#include "api/status.h"
#include "base/value_access.h"
#include "drivers/submitter/team.h"
#include "io/clock.h"
#include "wire/value_json.h"

#include <utility>

namespace nl::agent {
namespace {

constexpr std::size_t kBrowserLookupThreads = 4;
constexpr std::size_t kBrowserBodyBytesMax = 64U << 10;
constexpr Duration kAccountRecheckInterval = seconds(5);

api::Response ended_session_response() {
    return api::text_response(
        403, "Permission denied: this session has ended; run `nomad-lite ui -authenticate` again"
    );
}

/// A session ends at the first failure, even if a directory service is only down. A deleted account
/// looks the same.
bool check_session_account(MemberSession& session) {
    const api::TeamMember& member = session.owner.member;
    if (!drivers::check_member(session.owner.group, member.name, std::to_string(member.uid))) {
        session.has_ended = true;
    }
    return session.is_valid(io::now());
}

void remove_browser_credentials(api::Request& request) {
    std::erase_if(request.headers, [](const api::NameValue& field) {
        return field.name == "x-nomad-token" || field.name == "authorization" ||
               field.name == api::kMemberBrowserHeader;
    });
}

/// Lets nothing through once its session has ended. A blocking query or a stream may last longer.
class MemberSessionSink final : public ResponseSink {
public:
    MemberSessionSink(std::shared_ptr<MemberSession> session, std::shared_ptr<ResponseSink> sink)
        : session_(std::move(session)), sink_(std::move(sink)) {}

    void on_local_route(std::string_view method, const api::Route& route) override {
        sink_->on_local_route(method, route);
    }
    void respond(api::Response response) override {
        sink_->respond(
            session_->is_valid(io::now()) ? std::move(response) : ended_session_response()
        );
    }
    void start_stream(std::int64_t status, std::vector<api::NameValue> headers) override {
        sink_->start_stream(status, std::move(headers));
    }
    bool write(Bytes chunk) override {
        if (!session_->is_valid(io::now())) {
            abort();
            return false;
        }
        return sink_->write(std::move(chunk));
    }
    void end() override {
        if (!is_closed_.exchange(true)) {
            sink_->end();
        }
    }
    void abort() override {
        if (!is_closed_.exchange(true)) {
            sink_->abort();
        }
    }
    void on_close(std::function<void()> callback) override { sink_->on_close(std::move(callback)); }
    void on_writable(std::function<void()> callback) override {
        sink_->on_writable(std::move(callback));
    }
    bool start_session(std::function<void(Bytes)> /*on_message*/) override {
        sink_->respond(api::denied());
        return false;
    }
    bool send_message(Bytes /*message*/) override { return false; }
    void close_session(std::uint16_t /*code*/, std::string /*reason*/) override {}

private:
    std::shared_ptr<MemberSession> session_;
    std::shared_ptr<ResponseSink> sink_;
    std::atomic<bool> is_closed_{false};
};

}  // namespace

MemberBrowsers::MemberBrowsers(Audit audit, ApiPump::Answer serve)
    : audit_(std::move(audit)),
      serve_(std::move(serve)),
      lookups_("browsers", kBrowserLookupThreads) {}

void MemberBrowsers::stop() {
    // No link may start the loop from here on.
    std::call_once(rechecks_started_, [] {});
    rechecks_.stop();
    lookups_.stop();
}

api::Response MemberBrowsers::issue_link(SignedInMember owner, api::Response approval) {
    if (approval.status != 200) {
        return approval;
    }
    const Value body = wire::parse_json(approval.content()).value_or(Value());
    const std::int64_t trust_index = int_at(body, {"TrustIndex"});
    if (trust_index <= 0) {
        return api::text_response(500, "the servers' approval of the sign-in is invalid");
    }
    std::call_once(rechecks_started_, [this] {
        rechecks_.start();
        rechecks_.must_post([this] { recheck_accounts(); });
    });
    owner.trust_index = static_cast<std::uint64_t>(trust_index);
    const std::string user = owner.member.name;
    return api::json_response(wire::write_json(Value::Map{
        {"Code", sessions_.add_link(std::move(owner), io::now())},
        {"User", user},
        {"Hostname", text_at(body, {"Hostname"})}
    }));
}

bool MemberBrowsers::handles(const api::Request& request) {
    return request.path == api::kMemberSessionPath ||
           api::token_of(request).starts_with(kMemberSessionPrefix);
}

void MemberBrowsers::respond(
    api::Request request, std::shared_ptr<ResponseSink> sink, api::Response response
) {
    audit_(
        std::move(request),
        std::move(sink),
        [ready = std::move(response
         )](const api::Request&, const std::shared_ptr<ResponseSink>& to) { to->respond(ready); }
    );
}

api::Response MemberBrowsers::open_session(const api::Request& request) {
    const bool fits = request.body.size() <= kBrowserBodyBytesMax;
    const Value body = fits ? wire::parse_json(request.body).value_or(Value()) : Value();
    const auto token = sessions_.redeem(text_at(body, {"Code"}), io::now(), io::wall_now());
    if (!token) {
        return api::text_response(
            403,
            "the link has been used, has expired or belongs to another machine; run `nomad-lite ui "
            "-authenticate` again"
        );
    }
    return api::json_response(wire::write_json(Value::Map{{"Token", *token}}));
}

void MemberBrowsers::serve(api::Request request, std::shared_ptr<ResponseSink> sink) {
    const auto session = sessions_.find(api::token_of(request), io::now());
    // The session's token never leaves this agent.
    remove_browser_credentials(request);
    if (request.path == api::kMemberSessionPath) {
        api::Response response = api::text_response(405, std::string(api::kInvalidMethod));
        if (api::method_bit(request.method) == api::kPut) {
            response = open_session(request);
        } else if (request.method == "DELETE") {
            response = api::empty_response();
            if (session != nullptr) {
                session->has_ended = true;
            }
        }
        request.body.clear();
        respond(std::move(request), std::move(sink), std::move(response));
    } else if (session == nullptr) {
        respond(std::move(request), std::move(sink), ended_session_response());
    } else {
        lookups_.post([this, session, asked = std::move(request), to = std::move(sink)]() mutable {
            pass_on(session, std::move(asked), std::move(to));
        });
    }
}

void MemberBrowsers::pass_on(
    const std::shared_ptr<MemberSession>& session,
    api::Request request,
    std::shared_ptr<ResponseSink> sink
) {
    if (!check_session_account(*session)) {
        respond(std::move(request), std::move(sink), ended_session_response());
        return;
    }
    const SignedInMember& owner = session->owner;
    request.peer = fmt::format("{}{}", api::kMemberPeerPrefix, owner.member.uid);
    request.headers.push_back({"x-nomad-token", owner.proof});
    request.headers.push_back(
        {std::string(api::kMemberBrowserHeader),
         api::browser_header_value({.trust_index = owner.trust_index, .expires = session->expires})}
    );
    if (request.body.size() > kBrowserBodyBytesMax || !api::member_browser_may_send(request)) {
        respond(
            std::move(request),
            std::move(sink),
            api::text_response(
                403,
                "Permission denied: in a browser, members can only read, cancel and rerun their "
                "jobs; use the command line"
            )
        );
        return;
    }
    audit_(
        std::move(request), std::make_shared<MemberSessionSink>(session, std::move(sink)), serve_
    );
}

void MemberBrowsers::recheck_accounts() {
    for (const std::shared_ptr<MemberSession>& session : sessions_.in_use(io::now())) {
        check_session_account(*session);
    }
    rechecks_.run_at(io::now() + kAccountRecheckInterval, [this] { recheck_accounts(); });
}

}  // namespace nl::agent
