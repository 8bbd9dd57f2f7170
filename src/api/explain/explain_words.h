#pragma once
// Words that the explanations of jobs, allocations, evaluations and nodes share. Internal to api.

#include "base/time.h"
#include "model/allocation/allocation.h"
#include "model/allocation/evaluation.h"
#include "model/answers/verdict.h"
#include "state/snapshot.h"

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace nl::api {

/// "3 nodes", "1 node".
std::string count_of(std::int64_t n, std::string_view noun);
/// "5 minutes ago (2026-01-02T03:04:05Z)"; "" for no time.
std::string when(WallTime at, WallTime now);
/// The first eight characters, as commands show ids.
std::string short_id(const Uuid& id);

/// "Job web is failing: …", then its last error and what would help. `subject` is "Job web".
std::vector<std::string> verdict_sentences(std::string_view subject, const model::Verdict& verdict);

/// Why an allocation is where it is, as the scheduler noted when it placed it.
std::string placed_sentence(const model::Allocation& alloc);
/// Restarts, failures and what keeps tasks from starting; nothing for those that are well.
void add_task_troubles(
    const Map<model::TaskState>& tasks, WallTime now, std::vector<std::string>& out
);
/// What led to an evaluation, as a clause: "the job was registered".
std::string trigger_clause(const model::Evaluation& eval);

}  // namespace nl::api
