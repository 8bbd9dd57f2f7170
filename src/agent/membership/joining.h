#pragma once
// How this server comes to a cluster, and others to it: what a former run agreed on or the founding
// (founding.h), whose thread it owns from start() to stop(); then `server join` and the hellos by
// which servers of this region are asked in or found again, and other regions met. Waits run on the
// leader's loop. Any thread after start().

#include "agent/consensus/consensus.h"
#include "agent/membership/founding.h"
#include "agent/membership/join_admission.h"
#include "agent/membership/own_member.h"
#include "agent/regions/region_links.h"
#include "agent/server/contexts.h"

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace nl::agent {

class Joining {
public:
    struct Parts {
        const ServerOptions& options;
        const OwnMember& own;
        io::EventLoop& loop;
        io::PeerClient& peers;
        JoinAdmission& admission;
        Consensus& consensus;
        Contexts& contexts;
        RegionLinks& regions;
    };

    explicit Joining(Parts parts) : parts_(parts) {}

    /// `on_founded` is called before this returns if the cluster is known from a former run or from
    /// flags, else later on the founding's thread. Errors: Corruption.
    Result<void> start(const Founding::OnFounded& on_founded);
    /// Afterwards `on_founded` neither runs nor will.
    void stop();

    /// More servers to ask for the cluster, "host:port" each.
    void add(const std::vector<std::string>& servers);
    /// Those that are asked.
    std::vector<std::string> addresses() const { return founding_->joins(); }
    /// The membership in force, for answers to newcomers.
    void set_membership(raft::Membership membership);
    /// As Founding::answer; false before the start, too.
    bool answer(const io::InboundCall& call, io::Responder& responder);

    /// An operator's `server join`; `done` once each of them has come or failed to.
    void join(const std::vector<std::string>& addresses, ServerReply done);
    /// Finds out whether that server is of another region. `answered`: whether it was reached.
    void greet(const std::string& address, std::function<void(bool)> answered);
    /// Asks those that the configuration names where the members are now.
    void look_for_moved_members();

private:
    struct Request;
    Founding::Options founding_options(std::optional<raft::Membership> doubtful);
    /// Says who this server is. `done` comes on any thread, with what the other one says of itself.
    void say_hello(const std::string& address, std::function<void(Result<FoundingHello>)> done);
    void await_member(const std::shared_ptr<Request>& request, ServerId id);
    /// A member says where it is.
    void met_member(const FoundingHello& theirs);
    bool is_elsewhere(const FoundingHello& theirs) const;

    Parts parts_;
    std::unique_ptr<Founding> founding_;
};

}  // namespace nl::agent
