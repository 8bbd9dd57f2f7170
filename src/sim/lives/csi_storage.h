#pragma once
// A storage and its CSI plugin on every machine, in virtual time. It keeps what is attached and
// mounted where, and who can write. While it is faulty, calls are slow, fail before or after their
// work, are done and answered twice, or are never answered. Private to sim.

#include "sim/lives/machines.h"

#include <cstddef>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <tuple>

namespace nl::sim {

class CsiStorage {
public:
    struct Kind {
        /// Disks; without it a file server, which cannot keep a lost node from writing.
        bool attaches{};
        bool stages{};
        /// It refuses to attach a volume of one node to a second. Else only the servers see to
        /// that.
        bool guards{};
    };

    /// Takes the machines' calls. `violate` is told what a storage would suffer from.
    CsiStorage(Machines& machines, Kind kind, Rng rng, std::function<void(std::string)> violate);

    /// Before its process begins.
    void task_starts(const client::TaskSpec& spec);
    void power_lost(const Machine& machine);
    /// The allocations whose processes can write to the volume now.
    std::set<Uuid> writers(const std::string& volume);
    /// In words; "" if nothing is.
    std::string still_mounted() const;
    std::string still_attached() const;

    bool faulty{};
    /// No node is lost, so no volume has to be taken from one that has it mounted.
    bool nodes_stay{};
    std::size_t faults{};
    std::size_t starts{};

private:
    struct Mount {
        std::string volume;
        /// The volume was detached under it: nothing is written through it any more.
        bool cut_off{};
    };
    /// Machine and path.
    using Place = std::pair<Uuid, std::string>;

    void take(Machine& machine, client::CsiCall call);
    void ask(Machine& machine, std::uint64_t id, const client::AskPlugin& work);
    void answer(Machine& machine, Duration wait, const client::CsiDone& done);
    client::CsiDone probe(const Machine& machine, std::uint64_t id) const;
    Result<void> perform(const Machine& machine, const client::AskPlugin& work);
    Result<void> attach(const protocol::CsiRequest& request);
    void detach(const protocol::CsiRequest& request);
    Result<void> mount(const Machine& machine, const client::AskPlugin& work);
    void unmount(const Machine& machine, const client::AskPlugin& work);

    Machines& machines_;
    Kind kind_;
    Rng rng_;
    std::function<void(std::string)> violate_;
    /// By volume: names of machines.
    std::map<std::string, std::set<std::string>> attached_;
    std::map<Place, Mount> mounts_;
    /// What each process was given, and whether it may write.
    std::multimap<client::TaskId, std::pair<Place, bool>> uses_;
    /// What a plugin is at: machine, volume, and the node that it is about.
    std::set<std::tuple<Uuid, std::string, std::string>> busy_;
};

}  // namespace nl::sim
