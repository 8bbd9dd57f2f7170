#pragma once
// Problems that a node finds on its machine. They are reported as node attributes, which servers
// of every version store.

#include "base/value.h"

#include <string>
#include <string_view>
#include <vector>

namespace nl::model {

struct NodeProblem {
    /// A stable identifier without periods, such as "disk-full".
    std::string name;
    /// Complete sentences. They contain no measurements, because each change is a Raft write.
    std::string message;
    /// Shell commands, one per line. May be empty.
    std::string fix{};
    /// False for a warning, which may describe an intended setup.
    bool is_error{};

    friend bool operator==(const NodeProblem&, const NodeProblem&) = default;
};

inline constexpr const char* kDiskFullProblem = "disk-full";
inline constexpr const char* kCardsProblem = "gpus";
/// The administrator's check fails, or is a warning until it has first run.
inline constexpr const char* kHealthCheckProblem = "health-check";
/// The reason in placement metrics.
inline constexpr const char* kHealthCheckPhrase = "the node's health check has not passed";
/// The reason in placement metrics.
inline constexpr const char* kDiskFullPhrase = "the node's disk is nearly full";

StringMap problems_to_attributes(const std::vector<NodeProblem>& problems);
std::vector<NodeProblem> problems_from_attributes(const StringMap& attributes);

/// Returns true if the node must get no new allocations. This is part of its computed class.
bool has_full_disk(const StringMap& attributes);

/// Returns true if the node must get no new batch work. This is part of its computed class too.
bool refuses_batch_work(const StringMap& attributes);

}  // namespace nl::model
