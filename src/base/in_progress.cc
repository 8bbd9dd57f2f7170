#include "base/in_progress.h"

#include <utility>

namespace nl {
namespace {

thread_local const InProgress* innermost_marker = nullptr;

}  // namespace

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
