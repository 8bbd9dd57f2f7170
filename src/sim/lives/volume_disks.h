#pragma once
// The host volumes on simulated machines. They respond to the leader's calls as
// drivers::HostVolumes does, and judge by their contents whether data was lost. Private to sim.

#include "protocol/volume_calls.h"
#include "sim/lives/machines.h"

#include <functional>
#include <map>
#include <string>
#include <vector>

namespace nl::sim {

class VolumeDisks {
public:
    /// Every write stores a new number in one block.
    using Content = std::vector<std::string>;

    VolumeDisks(Machines& machines, Rng rng, std::function<void(std::string)> violate)
        : machines_(machines), rng_(rng), violate_(std::move(violate)) {}

    void create(Machine& machine, const model::HostVolume& volume);
    /// Forgets what an agent keeps only in memory.
    void restart(const Machine& machine);
    Result<Bytes> serve(Machine& machine, const protocol::CallRequest& request);

    /// A task writes. `is_wanted` is false if the servers have given up its allocation.
    void write(const Machine& machine, const std::string& id, bool is_wanted);
    /// A restore has succeeded, which gives up what was written after `backup`.
    void restore(const Machine& machine, const std::string& id, const Content& backup);

    /// The content with every confirmed write.
    const Content& current(const std::string& id) const { return current_.at(id); }
    bool has_copy(const Uuid& node, const std::string& id) const;
    bool has_current_copy(const Uuid& node, const std::string& id) const;

private:
    struct Copy {
        model::HostVolume record;
        Content content;
        /// A restore has replaced it. It may have the only copy of the last writes before that.
        bool is_abandoned{};
    };
    struct Pass {
        Index token{};
        std::int64_t position{};
        bool is_complete{};
    };
    struct Disk {
        std::map<std::string, Copy> copies;
        std::map<std::string, Pass> passes;
        /// The directories that have no record any more, by volume ID.
        std::multimap<std::string, Copy> set_aside;
    };

    Result<protocol::VolumeReply> run_step(Disk& disk, const protocol::VolumeCall& call);
    static Result<protocol::VolumeReply> prepare(Disk& disk, const model::HostVolume& volume);
    Result<protocol::VolumeReply> update_copy(
        Copy& copy, Pass& pass, const protocol::VolumeCall& call
    );
    void report(Machine& machine);
    void check_nothing_is_lost();

    Machines& machines_;
    Rng rng_;
    std::function<void(std::string)> violate_;
    std::map<Uuid, Disk> disks_;
    std::map<std::string, Content> current_;
    std::uint64_t writes_{};
};

}  // namespace nl::sim
