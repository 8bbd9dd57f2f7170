#include "base/in_progress.h"

#include <array>
#include <utility>

namespace nl {
namespace {

thread_local const InProgress* innermost_marker = nullptr;

}  // namespace

std::set<Uuid>& ids_that_keep_crashing(WorkKind work) {
    // Never destroyed, because other threads may still read it while the process exits.
    static auto* const ids =
        new std::array<std::set<Uuid>, std::to_underlying(WorkKind::Leader) + 1>;
    return (*ids)[std::to_underlying(work)];
}

InProgress::InProgress(std::uint64_t log_index)
    : work_(WorkKind::LogEntry),
      log_index_(log_index),
      outer_(std::exchange(innermost_marker, this)) {}

InProgress::InProgress(WorkKind work, const Uuid& id)
    : work_(work), id_(id), outer_(std::exchange(innermost_marker, this)) {}

InProgress::~InProgress() {
    innermost_marker = outer_;
}

const InProgress* InProgress::current() {
    return innermost_marker;
}

}  // namespace nl
