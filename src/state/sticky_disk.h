#pragma once
// The record of one copy of a sticky disk. It is written when an allocation first reports a start,
// and lasts until the disk is released (docs/adr/0220-recorded-stops-and-disks.md).

#include "base/codec.h"
#include "base/strong.h"
#include "base/time.h"
#include "base/uuid.h"

#include <cstdint>
#include <string>

namespace nl::state {

struct StickyDisk {
    /// The allocation whose directory holds the data. It may have been garbage collected.
    Uuid owner{};
    Index owner_create_index{};
    std::string namespace_{};
    std::string job_id{};
    std::uint64_t job_version{};
    std::string group{};
    /// Identifies the instance within the job (state::instance_key).
    std::string instance{};
    Uuid node_id{};
    std::string node_name{};
    /// Counts the allocations that have had the instance's disk.
    std::uint64_t generation{};
    /// The highest generation that a node has reported. It exceeds `generation` if a snapshot
    /// restore has made the servers forget a newer copy.
    std::uint64_t reported_generation{};
    /// The disk of a canary, which becomes the instance's only with the promotion.
    bool is_canary{};
    /// When the instance went on without this copy; zero for the copy that it continues with.
    WallTime superseded_at{};
    /// When the owner was garbage collected; zero while it exists.
    WallTime collected_at{};

    NL_FIELDS(
        StickyDisk,
        (1, owner),
        (2, owner_create_index),
        (3, namespace_),
        (4, job_id),
        (5, job_version),
        (6, group),
        (7, instance),
        (8, node_id),
        (9, node_name),
        (10, generation),
        (11, reported_generation),
        (12, is_canary),
        (13, superseded_at),
        (14, collected_at)
    )
};

}  // namespace nl::state
