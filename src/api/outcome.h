#pragma once
// What handling a request leads to, as a value: an answer, a wait, a stream of bytes or a two-way
// session. `handle` never waits; the agent's pump (or a test) carries out what an outcome asks for
// and calls its continuation with the event and a fresh Context, on any thread, one call at a time.
//
// The pump's duties:
//   Response   answer it.
//   Parked     start what `on` names; when it ends, call resume once; treat its outcome likewise.
//              When the client leaves, forget it (and cancel what can be cancelled).
//   Stream     open `source`, feed machine->on() with Opened, then with what the source gives and
//              with Tick when a step's `wake` is reached; write the bytes; see StreamStep.
//   Session    switch to WebSocket (400 if the request is no handshake), feed machine->on() with
//              Opened, then with the client's messages and what the node's call gives.
// A continuation holds no snapshot: a parked read costs its captures and
// a watch.

#include "api/login_memory.h"
#include "api/image_call.h"
#include "api/out_of_line.h"
#include "api/request.h"
#include "base/bytes.h"
#include "base/error.h"
#include "base/strong.h"
#include "base/time.h"
#include "base/uuid.h"
#include "protocol/node_calls.h"
#include "state/command.h"
#include "state/snapshot.h"
#include "state/watch.h"

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <variant>
#include <vector>

namespace nl::server {
struct QueueQuery;
struct QueueReport;
}  // namespace nl::server

namespace nl::api {

struct Context;

// ---- what a parked request waits for, and how it ends

/// A change of any key after `seen`, or the time. Ends in Woken.
struct WaitChange {
    std::vector<state::WatchKey> keys;
    /// The index of the snapshot that was looked at.
    Index seen;
    Instant deadline;
    /// The continuation makes no ids and no secrets: many of them may be called with one Context.
    bool only_reads = false;
};
struct Woken {
    bool timed_out = false;
};

/// A command to propose; the pump forwards it to the leader if this server is not it. Ends in
/// Proposed, with a Context whose snapshot has applied it.
struct WaitProposal {
    state::Command command;
    /// How long until Timeout.
    Duration deadline = seconds(30);
};
struct Applied {
    Index index;
    /// The state's refusal, if it refused.
    Result<void> result;
    Index conflict_index;
    /// The state directly after the command. It is set for commands::VariableApply, unless
    /// the command was forwarded to another server or repeated, as during a change of leader.
    state::Snapshot state_after{};
};
/// Errors: NotLeader (no leader known), ResourceExhausted (the queue is full), Timeout (outcome
/// unknown), Unavailable.
struct Proposed {
    Result<Applied> result = fail(ErrorCode::Internal, "the command was never proposed");
};

/// A call on a node, its items collected. Ends in NodeAnswered.
struct WaitNode {
    Uuid node;
    protocol::CallRequest request;
    /// How long a node is waited for that has lost its connection and is expected back, as all are
    /// after a change of leader. Not for calls that take input.
    Duration patience{};
};
inline constexpr Duration kNodePatience = seconds(5);
/// At most kCallItemsMax items and kCallBytesMax bytes. Errors: NotFound with one of Nomad's texts
/// (`Unknown node "<id>"`, `No path to node`), and whatever the node says.
struct NodeAnswered {
    Result<std::vector<Bytes>> items = fail(ErrorCode::Internal, "the request was never sent");
};
inline constexpr std::size_t kCallItemsMax = 65'536;
inline constexpr std::size_t kCallBytesMax = 64U << 20;

/// Something only the servers' own machinery can do.
struct RemovePeer {
    ServerId server;
};
struct TransferLeadership {
    /// 0: whoever is fit.
    ServerId to;
};
struct JoinServers {
    std::vector<std::string> addresses;
};
struct ForceLeave {
    std::string name;
};
/// As SIGHUP: read the configuration again.
struct ReloadAgent {};
/// The servers a client tries, "host:port".
struct SetServers {
    std::vector<std::string> addresses;
};
/// Raw bytes of a profile or trace of this process ("cmdline", "heap", "goroutine" ...).
struct ReadProfile {
    std::string name;
    Duration span;
};
struct CollectGarbage {};
struct ReconcileSummaries {};
/// Entries of the log as they are stored, for the batch queue's log listing.
struct ReadLog {
    Index first;
    std::uint64_t count = 0;
};
/// The whole state as a file (docs/formats/snapshot_archive.md).
struct SaveSnapshot {};
/// Such a file replaces the whole state. Errors: InvalidArgument, Corruption, TooLarge;
/// FailedPrecondition: no server here can open its variables.
struct RestoreSnapshot {
    /// The file, or one part of it.
    Bytes archive;
    /// What SaveSnapshot gave beside the file; "" without it.
    std::string key;
    /// Also if the variables in it cannot be read afterwards.
    bool force = false;
    /// The accessor ID of the caller's token, or empty. If the snapshot lacks this token, the
    /// cluster's management tokens are added to the restored state.
    std::string keep_token{};
    /// For a file that arrives in parts (api/cluster/snapshot_upload.h): the ID of the upload, the
    /// offset of this part, and whether more parts follow.
    std::string upload{};
    std::uint64_t offset = 0;
    bool has_more = false;
};
/// A file that a stream sends to the client, as Items.
struct DownloadSource {
    std::uint64_t size = 0;
    /// Returns at once, and calls its argument with the next chunk, which is empty at the end.
    std::function<void(std::function<void(Result<Bytes>)>)> next{};
};
/// The batch queue's drain: finish what runs here, take nothing new, hand over leadership.
struct DrainServer {};
/// The content of the file that allows the ACL bootstrap once more.
struct ReadBootstrapReset {};
/// A new active root key; `full` also encrypts every variable anew.
struct RotateRootKey {
    bool full = false;
    /// Zero: active at once; else the key is published first and becomes active then.
    WallTime publish;
};
/// The holder of a variable's lock is alive.
struct RenewLock {
    std::string namespace_;
    std::string path;
    std::string lock_id;
};
/// Keys of the gossip keyring, kept because clients ask for them (nothing is encrypted with them).
struct GossipKeyring {
    enum class Op : unsigned char { List, Install, Use, Remove } op = Op::List;
    std::string key;
};
/// How many scheduler workers of this server take evaluations, and of which kinds ("service",
/// "_core" ...); the rest rest until they are set again. Errors: InvalidArgument.
struct SetSchedulers {
    std::int64_t count = 0;
    std::vector<std::string> kinds;
};
/// Work that takes longer than an answer may: done on a thread of its own, one after another, so
/// that it holds up neither the API nor the schedulers. What it makes stays with whoever asked.
struct RunAside {
    std::function<void()> work;
};
/// A request to an identity provider: only ever to an address that an auth method's configuration
/// names, or that the provider it names announces. Errors: Unavailable, Timeout, TooLarge,
/// ResourceExhausted; any status is an answer.
struct AskProvider {
    std::string method = "GET";
    std::string url;
    std::vector<NameValue> headers;
    Bytes body;
    /// Whom to trust, in PEM; "" for the system's authorities.
    std::string ca_pem;
    /// An answer of this age with status 200 will do; zero asks anew.
    Duration age_max;
};
/// A key or certificate that an auth method's configuration names.
struct ReadLoginFile {
    std::string path;
};
/// Remembers a login that has begun; answers the one that is there for its client nonce already.
struct RememberLogin {
    PendingLogin login;
};
/// Forgets and answers it: nobody completes a login twice. Errors: NotFound.
struct TakeLogin {
    std::string client_nonce;
};
/// For the debug log, of a method with VerboseLogging.
struct LogLogin {
    std::vector<std::string> lines;
};
/// What the receivers of notifications (`notify` in the configuration) are about, and, with `test`,
/// a message to each, or to the one that is named. Errors: NotFound: there is no such receiver.
struct AskNotifications {
    bool test = false;
    std::string receiver;
};
/// Requests to other regions, all at once, each as a client of its API. Ends when all have
/// answered; of one that did not in time, or cannot be reached, with an error.
struct AskRegions {
    struct One {
        std::string region;
        Request request;
    };
    std::vector<One> all;
    Duration timeout;
};
/// Until all regions of a job have what this one was given (state/commands/region_job.h). Answers
/// the names of those that have not after `timeout`, as a text.
struct AwaitRegions {
    std::string namespace_;
    std::string job_id;
    Uuid submission;
    Duration timeout;
};
/// What the servers' autoscaler makes of a scaling policy now, without acting. Errors: NotFound.
struct AskAutoscaler {
    std::string policy;
};
/// Published names with the state of their certificates, as a JSON list; before that, the leader
/// may be asked to renew. Errors: as acme::Orders::renew.
struct AskPublishing {
    enum class Op : unsigned char { List, Renew, RenewDue } op = Op::List;
    /// Only names of this namespace's services, only this name; "" for all.
    std::string namespace_;
    std::string name;
    /// Renew: also where the name has had several certificates this week.
    bool force = false;
};
/// Reads the leader's queue of waiting jobs. Errors: NotLeader.
struct ReadQueue {
    std::shared_ptr<const server::QueueQuery> query;
};
/// Reads a job's restarts that are only in the leader's memory (server/updates/restarts.h), after
/// it has taken `write`, unless that is null. Errors: NotLeader.
struct AskRestarts {
    std::string namespace_;
    std::string job_id;
    std::shared_ptr<const model::Evaluation> write{};
};
using AnyServerCall = std::variant<
    RemovePeer,
    TransferLeadership,
    JoinServers,
    ForceLeave,
    CollectGarbage,
    ReconcileSummaries,
    ReadLog,
    SaveSnapshot,
    RestoreSnapshot,
    DrainServer,
    ReloadAgent,
    SetServers,
    ReadProfile,
    ReadBootstrapReset,
    RotateRootKey,
    RenewLock,
    GossipKeyring,
    SetSchedulers,
    RunAside,
    AskProvider,
    ReadLoginFile,
    RememberLogin,
    TakeLogin,
    LogLogin,
    AskNotifications,
    AskPublishing,
    AskImages,
    AskRegions,
    AwaitRegions,
    ReadQueue,
    AskRestarts,
    AskAutoscaler>;
struct ServerCall : AnyServerCall {
    using variant::variant;
    NL_DECLARE_COPIES_AND_MOVES(ServerCall);
};
struct WaitServer {
    ServerCall call;
};
struct RegionAnswered {
    std::string region;
    Result<Response> response = fail(ErrorCode::Internal, "the request was never sent");
};
struct LogLine {
    Index index;
    Term term;
    /// Empty for entries that hold no command.
    Bytes command;
};
struct ServerAnswered {
    Result<void> result;
    /// JoinServers: how many were reached.
    std::int64_t joined = 0;
    /// TransferLeadership: who leads now.
    ServerId leader;
    /// ReadLog.
    std::vector<LogLine> log;
    /// ReadProfile. AskProvider: the body. ReadLoginFile.
    Bytes bytes;
    /// ReadBootstrapReset: the file's text, "" without one. RotateRootKey: the key's id.
    /// SaveSnapshot: what the file's Digest header says. AskNotifications, AskAutoscaler: the
    /// answer's body. AwaitRegions.
    std::string text;
    /// RotateRootKey. RestoreSnapshot: the index from which the restored state counts.
    Index index;
    /// GossipKeyring: every key, the primary first. SaveSnapshot: what opens the file's root keys.
    std::vector<std::string> keys;
    /// AskProvider.
    std::int64_t status = 0;
    /// RememberLogin, TakeLogin.
    PendingLogin login;
    /// AskRegions: in the order in which they were asked.
    std::vector<RegionAnswered> regions;
    /// SaveSnapshot: the file.
    DownloadSource download{};
    /// ReadQueue.
    std::shared_ptr<const server::QueueReport> queue{};
    /// AskRestarts.
    std::vector<std::shared_ptr<const model::Evaluation>> restarts{};
};

struct Wait : std::variant<WaitChange, WaitProposal, WaitNode, WaitServer> {
    using variant::variant;
    NL_DECLARE_COPIES_AND_MOVES(Wait);
};
struct WaitEnd : std::variant<Woken, Proposed, NodeAnswered, ServerAnswered> {
    using variant::variant;
    NL_DECLARE_COPIES_AND_MOVES(WaitEnd);
};

// ---- streams

/// A call on a node whose items are passed on as they come, with credit for what was taken.
using NodeSource = WaitNode;
/// Several at once. Each of their inputs says which call it is of; the stream goes on after the end
/// of one, until its machine ends it.
struct NodeSources {
    std::vector<NodeSource> calls;
    /// Filled in by the pump before the first input: begins one more call, which gets the next
    /// number. For the machine to keep.
    std::shared_ptr<std::function<void(NodeSource)>> begin_more;
};
/// What is applied from `from` on (0: from the oldest kept), each as its Effects.
struct EventSource {
    Index from;
};
/// The agent's own log lines of at least this level, from `recent` lines back on.
struct LogSource {
    /// Agents keep as many (io/log.h).
    static constexpr std::uint64_t kRecentMax = 500;
    std::string level;
    bool json = false;
    std::uint64_t recent = 0;
};
/// What the agent has logged before: its log file, or a unit's journal.
struct LogHistory {
    /// The systemd unit; "" reads the file.
    std::string unit;
    /// Of the journal: how far back, and whether to go on with what is written.
    Duration since;
    bool follow = false;
};
using StreamSource =
    std::variant<NodeSource, NodeSources, EventSource, LogSource, LogHistory, DownloadSource>;

struct Opened {};
/// One item of a node call, or one log line.
struct Item {
    Bytes bytes;
    /// Of NodeSources: the number of the call, from 0.
    std::size_t call = 0;
};
/// One applied command. `lost` says that older ones are no longer kept.
struct EffectsItem {
    std::shared_ptr<const state::Effects> effects;
    bool lost = false;
    /// The state that it led to, which its events show; empty when it is no longer kept: then they
    /// show the newest.
    state::Snapshot state = {};
    /// The one before, which has what was deleted; kept as long.
    state::Snapshot before = {};
};
/// The source ended; an error ends the stream.
struct SourceEnded {
    Result<void> result;
    /// As in Item.
    std::size_t call = 0;
};
struct Tick {};
using StreamInput = std::variant<Opened, Item, EffectsItem, SourceEnded, Tick>;

struct StreamStep {
    /// Answer this instead of a stream; only before any bytes.
    std::optional<Response> instead;
    /// To be sent and flushed. When the client's buffer is full the pump holds its source back.
    Bytes bytes;
    bool end = false;
    /// End by cutting the connection: the client must see that something is missing.
    bool cut = false;
    /// Call with Tick at this time if nothing else came before.
    Instant wake = Instant::max();
};
class StreamMachine {
public:
    StreamMachine() = default;
    StreamMachine(const StreamMachine&) = delete;
    StreamMachine& operator=(const StreamMachine&) = delete;
    virtual ~StreamMachine() = default;

    virtual StreamStep on(const StreamInput& input, const Context& context) = 0;
};
struct Stream {
    std::vector<NameValue> headers;
    StreamSource source;
    std::unique_ptr<StreamMachine> machine;
};

// ---- sessions (WebSocket)

/// A whole message of the client.
struct ClientMessage {
    Bytes text;
};
struct ClientClosed {};
using SessionInput = std::variant<Opened, ClientMessage, ClientClosed, Item, SourceEnded, Tick>;
struct SessionClose {
    /// A WebSocket close code (RFC 6455 7.4.1).
    std::uint16_t code = 1000;
    std::string reason;
};
struct SessionStep {
    /// Text messages to the client.
    std::vector<Bytes> messages;
    /// Opens a call on a node, whose items and end follow as inputs; once in a session.
    std::optional<NodeSource> open;
    /// Items to the node's call.
    std::vector<Bytes> to_node;
    /// Ends the session, after the messages.
    std::optional<SessionClose> close;
    /// Call with Tick at this time if nothing else came before.
    Instant wake = Instant::max();
};
class SessionMachine {
public:
    SessionMachine() = default;
    SessionMachine(const SessionMachine&) = delete;
    SessionMachine& operator=(const SessionMachine&) = delete;
    virtual ~SessionMachine() = default;

    virtual SessionStep on(const SessionInput& input, const Context& context) = 0;
};
struct Session {
    std::unique_ptr<SessionMachine> machine;
};

struct Outcome;

struct Parked {
    Wait on;
    std::function<Outcome(const Context&, WaitEnd)> resume;
};

struct Outcome : std::variant<Response, Parked, Stream, Session> {
    // NOLINTBEGIN(google-explicit-constructor): a handler returns any of these
    Outcome(Response&& response);
    Outcome(const Response& response);
    Outcome(Parked&& parked);
    Outcome(Stream&& stream);
    Outcome(Session&& session);
    /// Answered as error_response does (api/status.h), so that handlers can use NL_TRY and `fail`.
    Outcome(const std::unexpected<Error>& failure);
    /// The same for what fails with an answer of its own.
    Outcome(std::unexpected<Response>&& failure);
    // NOLINTEND(google-explicit-constructor)
    NL_DECLARE_MOVES(Outcome);
};

}  // namespace nl::api
