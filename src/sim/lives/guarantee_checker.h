#pragma once
// Checks three guarantees against what happens on the machines and in the state: one writer, no
// silently replaced data, and only approved versions spread. It keeps its own records and shares
// no logic with the scheduler or the client. Private to sim.
//
// The checked jobs have one group with one task, whose variable RELEASE names what was deployed.
// Scaling, stopping and reverting create job versions but no new release.

#include "sim/lives/machines.h"

#include <functional>
#include <map>
#include <set>
#include <string>
#include <utility>

namespace nl::sim {

std::string release_of(const model::Job& job);

class GuaranteeChecker {
public:
    /// `report` receives the job and a description of the violation.
    using Report = std::function<void(const std::string& job, const std::string& what)>;

    GuaranteeChecker(server::testing::Cluster& cluster, Machines& machines, Report report)
        : cluster_(cluster), machines_(machines), report_(std::move(report)) {}

    /// Call before the user registers `job`.
    void on_register(const model::Job& job);
    /// Call after every log entry.
    void on_state(const state::Snapshot& snapshot);
    /// Call before a machine starts a process.
    void on_start(const client::TaskSpec& spec);

    /// Whether nodes may fail in this run. If not, a migrating disk must never be lost.
    bool nodes_fail{false};
    /// Counts the starts that found the data of their predecessor.
    std::size_t handovers{0};

private:
    struct Alloc {
        std::string job;
        std::uint32_t index{0};
        Uuid node;
        bool has_volume{false};
        bool has_sticky_disk{false};
        bool migrates{false};
        bool has_static_port{false};
        /// True if the servers have marked it lost.
        bool is_lost{false};
        bool has_started{false};
    };
    struct Release {
        bool is_approved{false};
        bool is_stable{false};
        Instant failed_at = Instant::max();
    };
    struct Job {
        Index create_index;
        std::map<std::string, Release> releases;
        /// A release has become stable since the job was last started with a changed one.
        bool has_fallback{false};
        /// By instance: the number of the newest write.
        std::map<std::uint32_t, std::uint64_t> last_write;
        /// The writes that are only on disks which their instances have gone on without.
        std::set<std::uint64_t> left_behind{};
    };

    void record_job(const model::Job& job);
    void record_deployment(const state::Snapshot& snapshot, const model::Deployment& d);
    bool is_on_a_disk(std::uint64_t write);
    void check_disks_left_behind(const state::Snapshot& snapshot);
    void check_version(const state::AllocView& alloc);
    void check_data_event(const state::AllocView& alloc);
    void check_one_writer(const Uuid& id, const Alloc& alloc);
    void check_data(const Uuid& id, const Alloc& alloc);

    server::testing::Cluster& cluster_;
    Machines& machines_;
    Report report_;
    std::map<std::string, Job> jobs_;
    std::map<Uuid, Alloc> allocs_;
    std::map<Uuid, model::DeploymentStatus> deployments_;
    /// The number of the write that the volume on each node holds.
    std::map<Uuid, std::uint64_t> volumes_;
    std::uint64_t writes_{0};
    /// Allocations that started on empty or older data and still have to report it.
    std::set<Uuid> owe_event_;
};

}  // namespace nl::sim
