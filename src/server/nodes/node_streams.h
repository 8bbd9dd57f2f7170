#pragma once
// The servers' side of the nodes' sessions: registrations and heartbeats in, allocation changes out
// at once, statuses in batches (one command on its way, what comes meanwhile is in the next), and
// the calls of files and logs that travel over the same stream. Everything a node says becomes a
// command; everything it is told comes from a snapshot.
//
// Owned by server::Leader, alive only while leading. Holds no copy of the state: after a reconnect
// a node gets its whole set. Source: protocol/node_session.h.

#include "base/error.h"
#include "base/rng.h"
#include "base/strong.h"
#include "base/time.h"
#include "policy/visibility.h"
#include "protocol/node_session.h"
#include "protocol/node_watches.h"
#include "server/nodes/catalogue_feed.h"
#include "server/nodes/heartbeats.h"
#include "server/nodes/session_id.h"
#include "state/command.h"
#include "state/commands/alloc.h"
#include "state/effects.h"
#include "state/snapshot.h"

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

namespace nl::server {

class NodeProbes;

class NetworkController;

/// Reports in one command at most.
inline constexpr std::size_t kMaxReportsPerCommand = 4096;
/// Such commands on their way at once.
inline constexpr std::size_t kMaxReportCommands = 4;
/// Calls that wait for their nodes to connect.
inline constexpr std::size_t kMaxAwaitingCalls = 1024;

struct NodeSend {
    SessionId session;
    protocol::ServerToNode frame;
};
struct NodeSendMore {
    SessionId session;
    protocol::ServerMore frame;
};
/// The session is to end, with this reason.
struct NodeRefuse {
    SessionId session;
    Error reason;
};
/// A request to a node (files, logs, statistics), made by the API. `call` is the caller's to
/// choose.
struct CallOpen {
    std::uint64_t call{0};
    Uuid node;
    protocol::CallRequest request;
    /// How long a node that is ready may take to connect first.
    Duration patience{};
};
/// Some of a call's answer. `data` is one item (see CallMethod).
struct CallOutput {
    std::uint64_t call{0};
    Bytes data;
};
struct CallFinished {
    std::uint64_t call{0};
    Result<void> result;
};

class NodeStreams {
public:
    struct Output {
        std::vector<NodeSend> send;
        std::vector<NodeSendMore> send_more;
        std::vector<NodeRefuse> refuse;
        std::vector<CallOutput> call_output;
        std::vector<CallFinished> call_finished;
        /// Commands; each ends in `finished` with its tag.
        std::vector<std::pair<std::uint64_t, state::Command>> commands;
    };
    /// What every step may look at.
    struct Now {
        const state::Snapshot& snapshot;
        Instant now;
        WallTime wall;
        Rng& rng;
        Heartbeats& heartbeats;
        /// May be null.
        NodeProbes* probes{nullptr};
    };

    /// Opens a variable that the state holds encrypted. Errors: as the keyring says.
    using OpenVariable = std::function<
        Result<model::VariableDecrypted>(const state::Snapshot&, const state::VariableRow&)>;
    /// Whether a task of an allocation may see an object. Null: it may see all, as without ACLs.
    using MaySee = std::function<bool(
        const state::Snapshot&,
        const state::AllocView& alloc,
        const std::string& task,
        const policy::Object& object
    )>;
    /// Signs an identity of an allocation's task, as its job describes it. Errors: as
    /// identity_token; Unavailable without a key.
    using SignIdentity = std::function<Result<protocol::IdentityAnswer>(
        const state::Snapshot&,
        const state::AllocView& alloc,
        const std::string& task,
        const model::WorkloadIdentity& identity
    )>;
    /// The servers of this region as they are now. Null: none are known.
    using Members = std::function<std::vector<state::ServerRow>()>;
    struct Options {
        std::vector<std::string> servers;
        OpenVariable open_variable;
        MaySee may_see;
        SignIdentity sign_identity{};
        Members members{};
    };

    explicit NodeStreams(Options options)
        : servers_(std::move(options.servers)), options_(std::move(options)) {}

    void opened(SessionId session);
    void frame(SessionId session, protocol::NodeToServer frame, const Now& at);
    void more(SessionId session, protocol::NodeMore frame, const Now& at);
    void closed(SessionId session);
    /// What was applied: pushes to each node what it must learn. `at.snapshot` is the state after.
    void state_changed(const std::vector<state::Effects>& effects, const Now& at);
    void finished(std::uint64_t tag, const Result<Index>& result, const Now& at);
    /// Tells what was gathered for nodes, and ends calls whose nodes did not come; due at
    /// `next_deadline()`.
    void tick(const Now& at);
    Instant next_deadline() const;

    void call_open(CallOpen call, const Now& at);
    void call_grant(std::uint64_t call, std::uint64_t bytes);
    void call_stop(std::uint64_t call);
    void call_input(std::uint64_t call, Bytes data);

    /// Tells a connected node to send its heartbeats at this shorter interval.
    void request_probes(const Uuid& node, Duration interval);
    bool is_connected(const Uuid& node) const { return by_node_.contains(node); }

    Output take_output() { return std::exchange(out_, {}); }
    /// Nodes that got a session (true) or lost it, in order.
    std::vector<std::pair<Uuid, bool>> take_connections() {
        return std::exchange(connections_, {});
    }
    std::size_t sessions() const { return sessions_.size(); }
    std::size_t calls() const { return calls_.size() + awaiting_.size(); }

private:
    enum class Stage { New, Registering, Live };
    struct Watch {
        protocol::WatchRequest request;
        /// What was told last: an answer that says the same is not sent again.
        std::optional<Bytes> told;
    };
    struct Session {
        Uuid node;
        /// NodeHello::process_id.
        std::uint64_t process_id{0};
        /// The agents that were connected with this ID when a newer one took over.
        std::vector<std::uint64_t> displaced;
        /// The node has an event about a second agent with its ID.
        bool has_reported_clone{false};
        /// For each rejected agent's process ID, this session's heartbeats since the first rejection.
        /// They prove that the session is not left over from a crash.
        std::map<std::uint64_t, std::size_t> rivals;
        Stage stage{Stage::New};
        std::uint64_t next_call{1};
        /// This session's numbers of calls, to the caller's.
        std::map<std::uint64_t, std::uint64_t> calls;
        std::map<std::uint64_t, Watch> watches;
    };
    struct OpenCall {
        SessionId session;
        std::uint64_t number{0};
    };
    /// A call whose node is not connected yet.
    struct AwaitingCall {
        Uuid node;
        protocol::CallRequest request;
        Instant until;
    };
    struct Registration {
        SessionId session;
        /// The index of the state from which its evaluations were made.
        Index evaluated_at{};
    };
    /// What one node said at once; acknowledged when all of it is in the state.
    struct ReportBatch {
        SessionId session;
        std::uint64_t sequence{0};
        std::vector<model::AllocStatus> reports;
    };

    void hello(SessionId id, protocol::NodeHello hello, const Now& at);
    void refuse_clone(
        SessionId id,
        const model::Node& clone,
        std::uint64_t process_id,
        Session& holder,
        const Now& at
    );
    void go_live(SessionId id, const Now& at);
    void heartbeat(SessionId id, const protocol::NodeHeartbeat& beat, const Now& at);
    void statuses(SessionId id, protocol::StatusBatch batch, const Now& at);
    void flush_reports(const Now& at);
    void propose_reports(const Now& at);
    void acknowledge(SessionId id, std::uint64_t sequence);
    void services(SessionId id, protocol::ServiceBatch batch, const Now& at);
    void service_written(std::uint64_t tag, const Result<Index>& result);
    void watch(SessionId id, protocol::WatchRequest request, const Now& at);
    void tell(SessionId id, Watch& watch, const Now& at);
    /// Arranges to tell the watch of a gang's member again when its reschedule delay ends.
    void time_watch(SessionId id, std::uint64_t number, const Now& at);
    void watch_changes(const std::vector<state::Effects>& effects, const Now& at);
    Result<Bytes> look(const Uuid& node, const protocol::WatchRequest& request, const Now& at)
        const;
    Result<Bytes> look_for_task(
        const state::AllocView& alloc, const protocol::WatchRequest& request, const Now& at
    ) const;
    void network_message(SessionId id, const Bytes& message, const Now& at);
    void advance_network(const Now& at);
    void forget_watches(SessionId id, const Session& session);
    void begin_call(SessionId id, std::uint64_t call, protocol::CallRequest request);
    void begin_awaiting_calls(SessionId id);
    void end_awaiting_calls(Instant now);
    void call_data(SessionId id, protocol::CallData data);
    void call_end(SessionId id, const protocol::CallEnd& end);
    void send(SessionId id, protocol::ServerToNode frame) {
        out_.send.push_back({id, std::move(frame)});
    }
    void send_more(SessionId id, protocol::ServerMore frame) {
        out_.send_more.push_back({id, std::move(frame)});
    }
    /// `known` is the node's stored row, or null.
    void refuse_outdated(
        SessionId id, std::string_view version, const model::Node* known, const Now& at
    );
    void refuse(SessionId id, Error reason);
    void send_allocs(
        SessionId id,
        const std::vector<state::AllocView>& allocs,
        std::vector<Uuid> removed,
        Index index,
        bool full
    );
    std::vector<model::Evaluation> report_evals(
        const std::vector<model::AllocStatus>& reports, const Now& at
    ) const;

    std::vector<std::string> servers_;
    Options options_;
    /// Which sessions watch something of a kind, by kind, namespace and name ("" where any change
    /// of the namespace matters).
    using WatchName = std::tuple<protocol::WatchKind, std::string, std::string>;
    std::map<WatchName, std::set<std::pair<SessionId, std::uint64_t>>> watchers_;
    std::set<std::tuple<Instant, SessionId, std::uint64_t>> timed_watches_;
    static WatchName name_of(const protocol::WatchRequest& request);
    /// Service commands on their way: whose batch, and how many of its commands are left.
    std::map<std::uint64_t, std::pair<SessionId, std::uint64_t>> service_commands_;
    std::map<std::pair<SessionId, std::uint64_t>, std::size_t> service_batches_;
    CatalogueFeed catalogue_;
    /// Null until a node subscribes to the private network.
    std::shared_ptr<NetworkController> network_;
    /// The tag of its command in flight, or 0.
    std::uint64_t network_tag_{0};
    std::map<SessionId, Session> sessions_;
    /// Live or registering sessions by node; a newer session of a node ends the older.
    std::map<Uuid, SessionId> by_node_;
    std::map<std::uint64_t, OpenCall> calls_;
    std::map<std::uint64_t, AwaitingCall> awaiting_;
    std::uint64_t next_tag_{1};
    std::map<std::uint64_t, Registration> registrations_;
    /// The report command on its way (tag 0: none) with the batches it holds, and what waits for
    /// the next: a batch of each live node at most.
    /// By the command's tag: who is told when it is durable.
    std::map<std::uint64_t, std::vector<std::pair<SessionId, std::uint64_t>>> reports_out_;
    std::deque<ReportBatch> reports_waiting_;
    std::vector<std::pair<Uuid, bool>> connections_;
    /// Reports in it.
    std::size_t reports_held_{0};
    Output out_;
};

}  // namespace nl::server
