#include "telemetry/eval_times.h"

#include "telemetry/traces/command_trace.h"

#include <algorithm>
#include <utility>

namespace nl::telemetry {
namespace {

/// Attributes short-lived dispatched and periodic jobs to their parent.
std::string shown_job(const std::string& id) {
    return id.substr(0, std::min(id.find("/dispatch-"), id.find("/periodic-")));
}

}  // namespace

void EvalTimes::begin(const state::Snapshot& snapshot, Instant now, WallTime wall) {
    const std::lock_guard lock(mutex_);
    open_.clear();
    types_.clear();
    leads_ = true;
    for (const model::Evaluation& eval : snapshot.evals()) {
        if (eval.status == model::EvalStatus::Pending) {
            take(std::make_shared<const model::Evaluation>(eval), now, wall);
        }
    }
}

void EvalTimes::end() {
    const std::lock_guard lock(mutex_);
    leads_ = false;
    open_.clear();
    types_.clear();
}

void EvalTimes::applied(const std::vector<state::Effects>& batch, Instant now, WallTime wall) {
    const std::lock_guard lock(mutex_);
    for (const state::Effects& effects : batch) {
        for (const auto& eval : effects.evals) {
            take(eval, now, wall);
        }
        for (const state::Change& change : effects.changes) {
            if (change.table == state::TableId::Evals &&
                change.kind == state::Change::Kind::Delete) {
                if (const auto found = open_.find(change.id); found != open_.end()) {
                    OfType& type = types_[found->second.eval->type];
                    --(found->second.handed_out == Instant{} ? type.ready : type.unacked);
                    open_.erase(found);
                }
            }
        }
    }
}

void EvalTimes::take(
    const std::shared_ptr<const model::Evaluation>& eval, Instant now, WallTime wall
) {
    const auto found = open_.find(eval->id);
    if (eval->status == model::EvalStatus::Pending) {
        if (found == open_.end()) {
            const Duration delay = std::max(eval->wait_until - wall, Duration{});
            open_.emplace(eval->id, Open{.eval = eval, .since = now + delay, .handed_out = {}});
            ++types_[eval->type].ready;
        }
    } else if (found != open_.end()) {
        finish(found->second, now);
        open_.erase(found);
    }
}

void EvalTimes::handed_out(const Uuid& eval, Instant now) {
    const std::lock_guard lock(mutex_);
    const auto found = open_.find(eval);
    if (found == open_.end()) {
        return;
    }
    Open& open = found->second;
    if (open.handed_out == Instant{}) {
        OfType& type = types_[open.eval->type];
        --type.ready;
        ++type.unacked;
        times_of(*open.eval, now).wait.add(now - open.since);
    }
    // After a rejected plan, only the last delivery counts.
    open.handed_out = now;
}

void EvalTimes::finish(const Open& open, Instant now) {
    OfType& type = types_[open.eval->type];
    if (open.handed_out == Instant{}) {
        // It was canceled before a scheduler received it.
        --type.ready;
        return;
    }
    --type.unacked;
    Times& times = times_of(*open.eval, now);
    times.process.add(now - open.handed_out);
    times.response.add(now - open.since);
    trace_evaluation(*open.eval, now - open.since);
}

EvalTimes::Times& EvalTimes::times_of(const model::Evaluation& eval, Instant now) {
    const Series series{shown_job(eval.job_id), eval.namespace_, eval.type, eval.triggered_by};
    auto found = times_.find(series);
    if (found == times_.end()) {
        if (times_.size() >= kJobsMax) {
            // Finding the oldest series reads all of them, so several are evicted at once.
            std::vector<Instant> uses;
            uses.reserve(times_.size());
            for (const auto& one : times_) {
                uses.push_back(one.second->used);
            }
            const auto last = uses.begin() + kJobsMax / 16;
            std::ranges::nth_element(uses, last);
            std::erase_if(times_, [&](const auto& one) { return one.second->used <= *last; });
        }
        found = times_.emplace(series, std::make_unique<Times>()).first;
    }
    found->second->used = now;
    return *found->second;
}

void EvalTimes::add_to(api::Metrics& metrics, const std::string& host, Instant now, WallTime wall) {
    const std::lock_guard lock(mutex_);
    if (!leads_) {
        return;
    }
    const auto gauge = [&](std::string name, double value, StringMap labels) {
        labels["host"] = host;
        metrics.gauges.push_back(
            {.name = "nomad.nomad.broker." + std::move(name),
             .labels = std::move(labels),
             .value = value}
        );
    };
    std::map<std::string, std::int64_t> delayed;
    std::map<std::pair<std::string, std::string>, Duration> waiting;
    for (const auto& [id, open] : open_) {
        const model::Evaluation& eval = *open.eval;
        if (eval.wait_until <= wall) {
            continue;
        }
        ++delayed[eval.type];
        if (waiting.size() < kDelayedReportedMax) {
            Duration& longest = waiting[{eval.namespace_, eval.job_id}];
            longest = std::max(longest, eval.wait_until - wall);
        }
    }
    for (const char* type : {"service", "batch", "system", "sysbatch"}) {
        const OfType& count = types_[type];
        gauge(std::string(type) + "_ready", static_cast<double>(count.ready - delayed[type]), {});
        gauge(std::string(type) + "_unacked", static_cast<double>(count.unacked), {});
    }
    for (const auto& [job, left] : waiting) {
        gauge("eval_waiting", left.seconds(), {{"namespace", job.first}, {"job", job.second}});
    }
    for (const auto& [series, times] : times_) {
        const StringMap labels{
            {"host", host},
            {"job", std::get<0>(series)},
            {"namespace", std::get<1>(series)},
            {"eval_type", std::get<2>(series)},
            {"triggered_by", std::get<3>(series)}
        };
        for (const auto& [name, timer] :
             {std::pair("wait_time", &times->wait),
              std::pair("process_time", &times->process),
              std::pair("response_time", &times->response)}) {
            metrics.samples.push_back(
                timer->sample(std::string("nomad.nomad.broker.") + name, labels, now)
            );
        }
    }
}

}  // namespace nl::telemetry
