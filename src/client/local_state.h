#pragma once
// The node's local state: one record for each allocation and one for each of its tasks, written as
// they change, so that a restart finds its tasks again. A record that cannot be read costs that
// task or allocation only: the servers push it again. Keys: "alloc/<id>", "task/<id>/<task>", and
// "report/<id>" for the last status of a collected allocation until the servers have it.
// Values: the binary form of the structs below and of model::AllocStatus (base/codec.h).

#include "client/types/mount_record.h"
#include "client/driver.h"
#include "client/effects.h"
#include "client/lifecycle/restart_tracker.h"
#include "client/vault/vault_token.h"
#include "env/blob_store.h"
#include "model/allocation/alloc_status.h"
#include "model/allocation/allocation.h"

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace nl::client {

struct AllocRecord {
    model::Allocation alloc;
    /// Its health was reported to a deployment.
    bool health_reported{};
    /// When the first of its tasks began, of an allocation whose group has a max_run_duration.
    WallTime began;
    /// Why it failed or is being ended, for its description; "" if there is no more to say than its
    /// tasks do.
    std::string why_ended;
    /// What was said of changed files that are taken in turn.
    Box<model::AllocRollout> rollout;
    /// Tasks that took them and are to start again, with the attempt that had the old ones.
    Map<std::uint64_t> to_restart;
    /// The IDs of the checks that are pending or failing.
    std::vector<std::string> unhealthy_checks;
    /// When the servers stopped listing it without releasing its sticky disk; otherwise zero.
    WallTime orphaned_at{};
    /// model::AllocStatus::disk_generation.
    std::uint64_t disk_generation{};
    NL_FIELDS(
        AllocRecord,
        (1, alloc),
        (2, health_reported),
        (3, began),
        (4, why_ended),
        (5, rollout),
        (6, to_restart),
        (7, unhealthy_checks),
        (8, orphaned_at),
        (9, disk_generation)
    )
};

struct TaskRecord {
    model::TaskState state;
    std::uint64_t attempt{};
    Box<TaskHandle> handle;
    RestartCounters restarts;
    /// The driver was told to start this attempt; whether it has is not known.
    bool starting{};
    /// Names of hooks that are not run again.
    std::vector<std::string> hooks_done;
    /// Of each template's last rendering.
    Map<std::uint64_t> template_checks;
    /// When its identities end (nanoseconds since the Unix epoch); the tokens are not stored.
    Map<std::int64_t> identity_ends;
    /// Why it is being ended as failed; "" while it is not.
    std::string kill_reason;
    /// Until it is revoked. The local state is readable by the agent's user alone.
    VaultTokenRecord vault;
    /// Since when tokens have changed that it takes when the allocation's turn comes.
    WallTime tokens_changed;
    NL_FIELDS(
        TaskRecord,
        (1, state),
        (2, attempt),
        (3, handle),
        (4, restarts),
        (5, starting),
        (6, hooks_done),
        (7, template_checks),
        (8, identity_ends),
        (9, kill_reason),
        (10, vault),
        (11, tokens_changed)
    )
};

struct RestoredAlloc {
    std::shared_ptr<const model::Allocation> alloc;
    bool health_reported{};
    WallTime began;
    std::string why_ended;
    Box<model::AllocRollout> rollout;
    Map<std::uint64_t> to_restart;
    std::vector<std::string> unhealthy_checks;
    WallTime orphaned_at{};
    std::uint64_t disk_generation{};
    std::map<std::string, TaskRecord, std::less<>> tasks;
};

struct RestoredState {
    std::map<Uuid, RestoredAlloc> allocs;
    std::vector<MountRecord> mounts;
    std::vector<model::AllocStatus> reports;
    /// The last contact to the servers, if an allocation has `stop_on_client_after`.
    std::optional<Instant> last_contact;
    /// Keys that could not be read, for the log.
    std::vector<std::string> damaged;
};

RestoredState restore(const env::BlobsLoaded& loaded);

StateWrite save_alloc(const AllocRecord& record);
StateWrite save_task(const Uuid& alloc, const std::string& task, const TaskRecord& record);
StateWrite save_report(const model::AllocStatus& report);
/// Stores RestoredState::last_contact under the key "contact", or erases it.
StateWrite save_contact(std::optional<Instant> at);
StateWrite erase_alloc(const Uuid& alloc);
StateWrite erase_task(const Uuid& alloc, const std::string& task);
StateWrite erase_report(const Uuid& alloc);

}  // namespace nl::client
