#pragma once
// The node's core as a value machine: `on(event, now) -> Effects`. It reconciles the allocations
// that the servers want here with those that run, through one AllocRunner each, reports their
// states, keeps the session's heartbeat and its local state, and removes what is finished. It does
// no input or output and reads no clock (client/effects.h); the same events give the same effects.
//
// Life: construct with what the local state holds; `start(now)` answers the first effects
// (recovering tasks, fingerprinting drivers); then `on` for each event, and Tick when
// `next_deadline()` is reached. Invariant: an allocation has one runner from its first push until
// it is both terminal and removed.

#include "base/rng.h"
#include "base/uuid.h"
#include "client/alloc/alloc_runner.h"
#include "client/effects.h"
#include "client/item_weight_scale.h"
#include "client/local_state.h"
#include "client/services/service_catalogue.h"
#include "client/status_batcher.h"
#include "client/tickets.h"
#include "protocol/node_session.h"

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace nl::client {

struct CsiContext;

/// Finished allocations whose files are kept, before the oldest go (Nomad's gc_max_allocs).
inline constexpr std::size_t kDefaultGcMaxAllocs = 50;
/// Allocations one node takes at most.
inline constexpr std::size_t kMaxAllocs = 16384;

struct NodeOptions {
    /// Identity and configuration: id, secret, name, datacenter, class, pool, meta. Facts
    /// (attributes, resources) are merged into it.
    model::Node node;
    /// protocol::NodeHello::process_id.
    std::uint64_t process_id{};
    std::string region{"global"};
    /// Where allocations live: <alloc_root>/<alloc id>/...
    std::string alloc_root;
    /// The client's state folder: CSI plugins have their sockets and mounts below it.
    std::string state_dir;
    /// Names of the drivers the agent carries.
    std::vector<std::string> drivers;
    /// Nomad's max_kill_timeout.
    Duration max_kill_timeout{seconds(30)};
    /// By default, a service gets its whole kill_timeout, because a database may need it. A batch
    /// task must not outlast its time limit in that way.
    bool limits_service_kill_timeout{};
    std::size_t gc_max_allocs{kDefaultGcMaxAllocs};
    /// Percent of the disk, and of its inodes, above which finished allocations go, oldest first.
    double gc_disk_usage_threshold{80};
    double gc_inode_usage_threshold{70};
    std::size_t gc_parallel_destroys{2};
    Duration gc_interval{minutes(1)};
    RunnerSettings runner{};
    /// Paths as tasks see them are the node's; drivers with an image of their own change them.
    std::string parent_cgroup{"nomad.slice"};
    /// Metadata set while the node ran (record kMetaKey of the local state): laid over node.meta; a
    /// key without a value hides the configured one.
    Map<std::optional<std::string>> dynamic_meta;
};

/// The local state's record of the node's dynamic metadata.
inline constexpr std::string_view kMetaKey = "meta";
struct MetaRecord {
    Map<std::optional<std::string>> dynamic;
    NL_FIELDS(MetaRecord, (1, dynamic))
};
/// Keys a node's dynamic metadata may have.
inline constexpr std::size_t kDynamicMetaMax = 1024;

/// One line for each allocation, for tests, metrics and the agent's own routes.
struct AllocSummary {
    Uuid id;
    std::string job_id;
    model::AllocClientStatus client_status{};
    bool stopping{};
    bool terminal{};
    /// A successor may be waiting to copy its sticky disk to another node.
    bool is_disk_to_be_fetched{};
    std::int64_t cpu{};
    std::int64_t memory_mb{};
    std::int64_t memory_max_mb{};
    std::int64_t disk_mb{};
    /// Tasks by their state.
    std::map<std::string, std::int64_t> tasks;
};

/// One task, for its measurements.
struct TaskSummary {
    TaskId id;
    std::string driver;
    bool running{};
    /// Nomad's labels: job, task_group, alloc_id, task, namespace, and for children of a job what
    /// they come from.
    StringMap labels;
    std::int64_t cpu{};
    std::int64_t memory_mb{};
    std::int64_t memory_max_mb{};
    /// How often it started, was started again, and how it ended.
    std::int64_t starts{};
    std::int64_t restarts{};
    bool failed{};
    bool complete{};
    /// How often it was killed for want of memory.
    std::int64_t oom_kills{};
    /// How long its group may run (0: for ever), and since when its tasks do.
    Duration max_run;
    WallTime run_began;
    /// Of the job, the group and the task.
    StringMap meta;
};

class Node {
public:
    /// `restored` is what the local state held (read by the agent through env::BlobStore).
    Node(NodeOptions options, Rng rng, RestoredState restored);
    Node(const Node&) = delete;
    Node& operator=(const Node&) = delete;
    ~Node();

    Effects start(Now now);
    Effects on(Event event, Now now);
    /// When a Tick is due at the latest; Instant::max() if never.
    Instant next_deadline() const;

    /// The node as it registers: configuration, facts and drivers.
    const model::Node& node() const { return node_; }
    std::vector<AllocSummary> allocs() const;
    std::vector<TaskSummary> tasks() const;
    /// Null if the node does not have it; valid until the next event.
    const model::Allocation* alloc(const Uuid& id) const;
    /// The state of one allocation as last reported; nullopt if unknown.
    std::optional<model::AllocStatus> alloc_status(const Uuid& id) const;
    /// Instances of an allocation that run now: what the agent asks drivers for statistics about.
    std::vector<TaskId> running_tasks(const Uuid& alloc) const;
    /// Whether no allocation runs or is to run.
    bool all_ended() const;

    /// The region's services, for whoever on this node needs them.
    ServiceCatalogue& catalogue() { return catalogue_; }

    /// Clusters that the node's configuration names now. Those that it no longer names are kept for
    /// the tasks that use them.
    void use_vaults(const VaultSettings& vaults);

private:
    /// As every line of the log names this node.
    std::string words() const;
    void handle(const SessionUp&, Effects& out);
    void handle(const SessionDown& event, Effects& out);
    void handle(FromServer& event, Effects& out);
    void handle(const FromServerMore& event, Effects& out);
    void handle(const DriverEvent& event, Effects& out);
    void handle(const FilesDone& event, Effects& out);
    void handle(const NetworkDone& event, Effects& out);
    void handle(const Tick&, Effects& out);
    void handle(const FactsChanged& event, Effects& out);
    void handle(const ReadEnded& event, Effects& out);
    void handle(const CheckDone& event, Effects& out);
    void handle(const ScriptDone& event, Effects& out);
    void handle(const VaultDone& event, Effects& out);
    void handle(const CsiDone& event, Effects& out);
    void handle(const DiskRoom& event, Effects& out);
    void handle(const VolumesChanged& event, Effects& out);
    void handle(const Leave&, Effects& out);

    void apply_changes(protocol::AllocChanges& changes, Effects& out);
    void upsert(std::shared_ptr<const model::Allocation> alloc, Effects& out);
    void forget(const Uuid& id, Effects& out);
    void report(const AllocRunner& r);
    /// Keeps due_ and by_due_ true after a runner was given anything.
    void note_due(const Uuid& id, Instant at);
    void after(AllocRunner& r, Effects& out);
    void begin_waiting(Effects& out);
    /// Starts the runner, or holds it back while another one uses something that it needs.
    void begin(AllocRunner& r, Effects& out);
    /// Returns the allocation that the runner has to wait for, and the reason.
    std::optional<std::pair<Uuid, std::string>> find_blocker(const AllocRunner& r) const;
    /// Returns the newest orphan that has the sticky disk of the runner's instance, or nil.
    Uuid find_orphaned_disk(const AllocRunner& r) const;
    /// Calls begin() again for the runners that waited for this allocation.
    void release_held(const Uuid& ended, Effects& out);
    void stop_disconnected(Effects& out);
    void stop_runners(const std::vector<Uuid>& ids, Effects& out);
    Instant disconnect_deadline() const;
    /// Returns when the runner has to be stopped or killed if the servers stay out of reach.
    Instant lease_deadline(const AllocRunner& r) const;
    void store_contact(Effects& out);
    void drop_orphans(Effects& out);
    void go_on_after_restore(Effects& out);
    void answer(std::uint64_t call, Bytes item, Effects& out);
    /// Returns the finished allocations whose files may be removed, oldest first.
    std::vector<Uuid> collectable() const;
    /// Returns the allocation with the largest superseded sticky disk, if the node is short of
    /// space and deleting such disks ends that. Otherwise returns null.
    AllocRunner* disk_to_delete(const DiskRoom& room);
    /// Fails the allocation that exceeds its ephemeral disk most, if that helps a full node.
    void relieve_disk(const DiskRoom& room, Effects& out);
    void serve_restart(const protocol::Call& call, Effects& out);
    void answer_restarts(AllocRunner& r, Effects& out);
    void collect_garbage(std::size_t keep, Effects& out);
    void remove_now(const Uuid& id, Effects& out);
    void store_last_report(const AllocRunner& r, Effects& out);
    void erase_acknowledged_reports(Effects& out);
    void say_hello(Effects& out);
    void lay_meta();
    void serve_meta(const protocol::Call& call, Effects& out);
    void merge_driver_attributes();
    void serve(const protocol::Call& call, Effects& out);
    /// After a start of the agent, until their drivers have answered, it is not known whether tasks
    /// still run. Calls whose answer depends on that wait.
    void serve_or_defer(const protocol::Call& call, Effects& out);
    void serve_deferred(Effects& out);
    bool awaits_recovery(const protocol::CallRequest& request);
    /// Nil: every allocation that is finished.
    Result<void> collect(const Uuid& alloc, Effects& out);
    /// A call that the agent answers.
    void open_read(const protocol::Call& call, Effects& out);
    Result<void> check_call(const protocol::CallRequest& request);
    void end_call(std::uint64_t call, const Result<void>& result, Effects& out);
    AllocRunner* runner(const Uuid& id);
    RunnerContext context(Effects& out);

    // node_csi.cc
    /// For giving csi_ something; advance_csi() follows at the end of the event.
    CsiContext csi_input(Effects& out);
    void start_csi(Effects& out);
    void follow_csi(const AllocRunner& r, Effects& out);
    void forget_csi(const Uuid& alloc, Effects& out);
    void serve_csi(const protocol::Call& call, Effects& out);
    void advance_csi(Effects& out);
    Instant csi_deadline() const;
    /// A plugin that unmounting may still need.
    bool must_outlast_mounts(const AllocRunner& r) const;

    NodeOptions options_;
    RunnerSettings settings_;
    Rng rng_;
    RestoredState restored_;
    model::Node node_;
    Now now_;
    /// Sorted, so that a pass over them has the same order everywhere.
    std::map<Uuid, std::unique_ptr<AllocRunner>> runners_;
    /// When each runner wants a tick, and the same in order of time: thousands of runners are not
    /// asked anew for every event.
    std::map<Uuid, Instant> due_;
    std::set<std::pair<Instant, Uuid>> by_due_;
    /// Runners that wait for the drivers' fingerprints, or for the rest of a set of changes.
    std::set<Uuid> waiting_;
    /// Runners that wait for the end of another allocation, with that allocation's ID.
    std::map<Uuid, Uuid> held_;
    /// Allocations named so far by a full set that has not ended yet.
    std::optional<std::set<Uuid>> full_set_;
    Tickets tickets_;
    StatusBatcher batcher_;
    RecentEnvironments environments_;
    ItemWeightScale item_weights_;
    /// Collected allocations whose last report is in the local state.
    std::set<Uuid> stored_reports_;
    ServiceBatcher services_;
    /// No services are sent before this time; zero once all allocations have resumed.
    Instant services_held_until_;
    Watches watches_;
    ServiceCatalogue catalogue_;
    /// Never null.
    std::unique_ptr<CsiNode> csi_;
    /// When a server was heard last, by this agent or the previous one.
    Instant last_heard_;
    /// Live allocations with `stop_on_client_after`.
    std::set<Uuid> leased_;
    /// None of those is stopped before this time, so that a restarted agent can reconnect.
    Instant leases_enforced_from_;
    /// When last_heard_ is stored next; Instant::max() if it is not in the local state.
    Instant contact_due_{Instant::max()};
    Instant disk_due_{Instant::max()};
    /// Drivers that have not been fingerprinted yet: the node says hello when none is left.
    std::set<std::string, std::less<>> fingerprints_due_;
    std::set<std::uint64_t> open_calls_;
    /// The calls of this session that wait for a restart, by RestartRequest::id.
    std::map<std::uint64_t, std::uint64_t> restart_calls_;
    std::uint64_t last_restart_id_ = 0;
    struct DeferredCall {
        protocol::Call call;
        Instant until;
    };
    /// Oldest first; protocol::kMaxOpenCalls at most.
    std::vector<DeferredCall> deferred_calls_;
    bool leaving_{false};
    bool session_ = false;
    bool registered_ = false;
    /// A full set of allocations came since the start.
    bool servers_heard_ = false;
    bool facts_known_ = false;
    std::uint64_t heartbeat_sequence_ = 0;
    Duration heartbeat_ttl_{seconds(10)};
    Instant heartbeat_due_{Instant::max()};
    /// See kTemplateStepsPerTick.
    std::size_t template_steps_ = 0;
    /// Finished allocations, oldest first.
    std::vector<Uuid> finished_;
};

}  // namespace nl::client
