#pragma once
// Lets a team's members use the web interface on this agent's HTTP port
// (docs/adr/0301-members-in-the-browser.md). Each request of a session is checked against the Unix
// account and an allowlist, and then continues like one from the team's socket. Thread-safe.

#include "agent/http/api_pump.h"
#include "agent/member_sessions.h"
#include "drivers/workers.h"
#include "io/loop.h"

#include <functional>
#include <memory>
#include <mutex>

namespace nl::agent {

class MemberBrowsers {
public:
    /// Records a request in the audit log, if there is one, and passes it to the given function.
    using Audit =
        std::function<void(api::Request, std::shared_ptr<ResponseSink>, const ApiPump::Answer&)>;

    /// `serve` handles a request as one of any client.
    MemberBrowsers(Audit audit, ApiPump::Answer serve);

    /// Turns the servers' response to api::kMemberSignInPath into one with a link's code. `owner`
    /// needs no trust index. An error is returned unchanged.
    api::Response issue_link(SignedInMember owner, api::Response approval);

    /// Returns true if the request has a session's token, or opens or ends a session.
    static bool handles(const api::Request& request);
    void serve(api::Request request, std::shared_ptr<ResponseSink> sink);

    /// Waits for the lookups in progress. Later requests are dropped.
    void stop();

private:
    api::Response open_session(const api::Request& request);
    /// Runs on a worker, because a directory service may take many seconds.
    void pass_on(
        const std::shared_ptr<MemberSession>& session,
        api::Request request,
        std::shared_ptr<ResponseSink> sink
    );
    void respond(api::Request request, std::shared_ptr<ResponseSink> sink, api::Response response);
    /// Ends the streams of members whose accounts have changed.
    void recheck_accounts();

    Audit audit_;
    ApiPump::Answer serve_;
    MemberSessions sessions_;
    /// Their queue is bounded by the connections.
    drivers::Workers lookups_;
    std::once_flag rechecks_started_;
    io::EventLoop rechecks_{{.name = "member-checks"}};
};

}  // namespace nl::agent
