#include "sched/reconcile/item_reruns.h"

#include "base/check.h"
#include "sched/reconcile/reschedule.h"

namespace nl::sched {

bool item_runs_again(const ExistingAlloc& attempt, const model::TaskGroup& group) {
    NL_ASSERT(model::is_terminal(attempt.client));
    const bool is_wanted = attempt.desired == model::AllocDesiredStatus::Run;
    const bool is_complete = attempt.client == model::AllocClientStatus::Complete;
    const bool is_vacated =
        attempt.no_replacement && attempt.desired == model::AllocDesiredStatus::Stop;
    if (is_vacated || (is_complete && (is_wanted || attempt.has_done_its_work))) {
        return false;
    }
    const bool uses_an_attempt = is_wanted && attempt.client == model::AllocClientStatus::Failed &&
                                 !attempt.reschedule && attempt.next_allocation.is_nil();
    return !uses_an_attempt ||
           (group.reschedule_policy && !attempt.is_cut_off &&
            next_reschedule_time(*group.reschedule_policy, attempt.tracker, attempt.ended_at));
}

}  // namespace nl::sched
