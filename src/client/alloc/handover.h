#pragma once
// State of the handover between an allocation, its predecessors and its successor. AllocRunner owns
// it, and alloc_previous.cc changes it.

#include "base/strong.h"
#include "base/time.h"
#include "base/uuid.h"

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace nl::client {

struct Handover {
    enum class Stage : unsigned char {
        /// The node has not admitted the allocation yet (client/one_writer.h).
        Held,
        /// The servers report a predecessor that is still stopping, or have not responded.
        Watching,
        /// The disk is being moved within this node.
        Moving,
        /// The disk is being fetched from another node.
        Fetching,
        /// A fetch has failed and is retried at `retry_due`.
        BackingOff,
        Done
    };
    Stage stage{Stage::Held};
    std::uint64_t watch{0};
    std::optional<Ticket> transfer;
    Uuid disk_from;
    /// An allocation of the same instance on this node that the servers no longer know. Its disk is
    /// taken over if the servers know of no other.
    Uuid orphan;
    bool is_adopting{false};
    /// The servers had seen this allocation run before the node received it, so its files are gone.
    bool has_lost_files{false};
    int failed_fetches{0};
    Instant retry_due{Instant::max()};
    /// Messages about data that the allocation starts without, reported when the handover is done.
    std::vector<std::string> replaced_data;
    /// What the allocation waits for, and when that becomes a task event.
    std::string reason;
    Instant reason_due{Instant::max()};

    /// After the allocation has ended: whether a successor is waiting for its disk, will need it,
    /// or has started without it.
    enum class Disk : unsigned char { InUse, Awaited, Needed, Superseded, Released };
    Disk disk{Disk::InUse};
    std::uint64_t disk_watch{0};
    /// The size of a superseded disk; zero until it has been measured.
    std::uint64_t superseded_bytes{0};
    /// model::AllocStatus::disk_generation.
    std::uint64_t disk_generation{0};
};

}  // namespace nl::client
