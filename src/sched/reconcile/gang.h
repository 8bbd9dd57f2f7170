#pragma once
// Reconciles a gang: a batch job whose allocations start together and restart together. The
// allocations that one plan placed are an attempt. When a member fails, is lost or has to move, the
// others are stopped and the next attempt replaces them all.

#include "sched/reconcile/reconcile.h"

namespace nl::sched {

/// `input.job` is a gang that is not stopped. The caller places all requests or none.
/// An attempt may be placed before its reschedule delay has passed, for which its nodes wait.
Changes reconcile_gang(const ReconcileInput& input);

}  // namespace nl::sched
