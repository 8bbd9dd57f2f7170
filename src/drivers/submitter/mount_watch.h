#pragma once
// Remembers the mounts of a team's node, and finds out which of them are missing or do not respond
// (docs/adr/0294-shared-directories.md). Thread-safe.

#include "base/codec.h"
#include "base/time.h"
#include "base/value.h"
#include "io/mount_table.h"

#include <future>
#include <mutex>
#include <set>
#include <string>
#include <vector>

namespace nl::drivers {

class MountWatch {
public:
    /// Until this is called, it watches nothing. The mount points are kept in `state_dir` across
    /// reboots, and those below `own_directory` belong to tasks.
    void start(const std::string& state_dir, std::string own_directory);

    /// Looks at the mounts again, without waiting for a file server. Call it every few seconds.
    void refresh();
    /// Forgets the lost mounts if `revision` is the one that attributes() reports.
    void accept_loss(const std::string& revision);
    /// Returns the attributes of model/node_mounts.h; none while all is well.
    StringMap attributes() const;

    /// Returns why no item may start in the directory, or "". `proof` is the job's, if it has one.
    /// It waits up to ten seconds for the directory's file server, unless that is known to be dead.
    std::string fault_of(const std::string& directory, const std::string& proof);
    /// Describes a missing mount of /etc/fstab that the scheduler cannot have known, or returns "".
    std::string loss_since_placement(bool is_restart) const;

private:
    struct Inventory {
        /// It rises with each accepted loss, so that an old acceptance does not cover a new one.
        std::uint64_t revision{};
        std::vector<std::string> points{};
        NL_FIELDS(Inventory, (1, revision), (2, points))
    };
    /// A request to a file server, from a process that may never end.
    struct Probe {
        std::string point{};
        Instant started{};
        std::shared_future<bool> responds{};
        bool is_dead{};
    };

    void read_table();
    bool is_mounted(const std::string& point) const;
    std::set<std::string> lost_mounts() const;
    bool is_automounted(const io::MountEntry& mount) const;
    void remember(const io::MountEntry& mount, std::size_t limit);
    void save() const;
    /// Starts a request, unless one is in progress.
    Probe& probe(const io::MountEntry& mount);
    static void update(Probe& probe);

    mutable std::mutex mutex_;
    std::string file_;
    std::string own_directory_;
    /// The shim, which makes the requests.
    std::string prober_;
    Inventory inventory_;
    std::vector<io::MountEntry> table_;
    /// The mount points that /etc/fstab wants mounted.
    std::set<std::string> configured_;
    /// By the mount's ID.
    Map<Probe> probes_;
    /// The faulty mount points that have kept an item from starting.
    std::set<std::string> needed_;
    /// The lost mounts as of the last refresh, after which the node reports them.
    std::set<std::string> reported_;
};

}  // namespace nl::drivers
