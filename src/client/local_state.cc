#include "client/local_state.h"

#include <utility>

namespace nl::client {
namespace {

constexpr std::string_view kAlloc = "alloc/";
constexpr std::string_view kTask = "task/";
constexpr std::string_view kReport = "report/";
constexpr std::string_view kContact = "contact";
constexpr std::size_t kUuidText = 36;

struct ContactRecord {
    /// On the monotonic clock, which all agents share until the machine restarts.
    std::int64_t instant{};
    NL_FIELDS(ContactRecord, (1, instant))
};

}  // namespace

RestoredState restore(const env::BlobsLoaded& loaded) {
    RestoredState state;
    state.damaged = loaded.damaged;
    for (const env::BlobRecord& record : loaded.records) {
        if (record.key.starts_with(kMountRecordPrefix)) {
            if (auto mount = decode<MountRecord>(record.data)) {
                state.mounts.push_back(std::move(*mount));
            } else {
                state.damaged.push_back(record.key);
            }
        }
        if (record.key.starts_with(kReport)) {
            if (auto report = decode<model::AllocStatus>(record.data)) {
                state.reports.push_back(std::move(*report));
            } else {
                state.damaged.push_back(record.key);
            }
        }
        if (record.key == kContact) {
            if (const auto contact = decode<ContactRecord>(record.data)) {
                state.last_contact = Instant{contact->instant};
            }
        }
        if (!record.key.starts_with(kAlloc)) {
            continue;
        }
        auto alloc = decode<AllocRecord>(record.data);
        if (!alloc || alloc->alloc.id.is_nil() || !alloc->alloc.job) {
            state.damaged.push_back(record.key);
            continue;
        }
        RestoredAlloc& restored = state.allocs[alloc->alloc.id];
        restored.health_reported = alloc->health_reported;
        restored.began = alloc->began;
        restored.why_ended = std::move(alloc->why_ended);
        restored.orphaned_at = alloc->orphaned_at;
        restored.disk_generation = alloc->disk_generation;
        restored.rollout = std::move(alloc->rollout);
        restored.to_restart = std::move(alloc->to_restart);
        restored.unhealthy_checks = std::move(alloc->unhealthy_checks);
        restored.alloc = std::make_shared<const model::Allocation>(std::move(alloc->alloc));
    }
    for (const env::BlobRecord& record : loaded.records) {
        if (!record.key.starts_with(kTask) || record.key.size() < kTask.size() + kUuidText + 2) {
            continue;
        }
        const auto id = Uuid::parse(std::string_view(record.key).substr(kTask.size(), kUuidText));
        auto task = decode<TaskRecord>(record.data);
        const auto at = id ? state.allocs.find(*id) : state.allocs.end();
        if (!task || at == state.allocs.end()) {
            state.damaged.push_back(record.key);
            continue;
        }
        at->second.tasks.emplace(record.key.substr(kTask.size() + kUuidText + 1), std::move(*task));
    }
    return state;
}

StateWrite save_alloc(const AllocRecord& record) {
    return {std::string(kAlloc) + record.alloc.id.str(), encode(record)};
}

StateWrite save_task(const Uuid& alloc, const std::string& task, const TaskRecord& record) {
    return {fmt::format("{}{}/{}", kTask, alloc.str(), task), encode(record)};
}

StateWrite save_report(const model::AllocStatus& report) {
    return {std::string(kReport) + report.alloc_id.str(), encode(report)};
}

StateWrite save_contact(std::optional<Instant> at) {
    return {
        std::string(kContact), at ? std::optional(encode(ContactRecord{at->ns})) : std::nullopt
    };
}

StateWrite erase_alloc(const Uuid& alloc) {
    return {std::string(kAlloc) + alloc.str(), std::nullopt};
}

StateWrite erase_task(const Uuid& alloc, const std::string& task) {
    return {fmt::format("{}{}/{}", kTask, alloc.str(), task), std::nullopt};
}

StateWrite erase_report(const Uuid& alloc) {
    return {std::string(kReport) + alloc.str(), std::nullopt};
}

}  // namespace nl::client
