#include "drivers/usage/usage_views.h"

#include "model/job/resources.h"

#include <algorithm>
#include <cmath>
#include <map>
#include <utility>

namespace nl::drivers {
namespace {

constexpr std::int64_t kViewKib = 1024;
constexpr std::int64_t kViewMib = kViewKib * kViewKib;
/// A record ends a moment after its minute, and must not lend its peaks to the next one.
constexpr std::int64_t kStepOverlapMinMs = 2000;
/// A shorter part of an hour, such as a service's start, says little about its needs.
constexpr std::int64_t kBusiestHourMinMs = minutes(10).ms();

using JobName = std::pair<std::string, std::string>;

bool may_name_owner(const protocol::UsageQuery& query, const UsageOwner& owner) {
    const auto after = query.namespaces.find(owner.namespace_);
    const bool is_visible = after != query.namespaces.end() && owner.job_index > after->second;
    return !owner.job_id.empty() && (query.sees_all || is_visible);
}

bool selects_owner(const protocol::UsageQuery& query, const UsageOwner& owner) {
    return (query.job_id.empty() || owner.job_id == query.job_id) &&
           (query.namespace_.empty() || owner.namespace_ == query.namespace_) &&
           may_name_owner(query, owner);
}

/// The part of a record that falls into one step.
struct StepShare {
    std::size_t step;
    double share;
};

/// One quantity over the steps of a chart. A step is unmeasured until something is added to it.
class ChartSteps {
public:
    explicit ChartSteps(const protocol::UsageQuery& query)
        : values_(static_cast<std::size_t>(query.steps)) {}

    void add(const std::vector<StepShare>& steps, std::int64_t amount) {
        for (const auto& [step, share] : steps) {
            values_.at(step) = values_.at(step).value_or(0) + share * static_cast<double>(amount);
        }
    }
    void raise(const std::vector<StepShare>& steps, std::int64_t peak) {
        for (const StepShare& one : steps) {
            values_.at(one.step) =
                std::max(values_.at(one.step).value_or(0), static_cast<double>(peak));
        }
    }
    bool has(std::size_t step) const { return values_.at(step).has_value(); }
    bool has_any() const {
        return std::ranges::any_of(values_, [](const auto& one) { return one.has_value(); });
    }

    model::UsageValues scaled(std::int64_t factor) const {
        model::UsageValues out;
        out.reserve(values_.size());
        for (const std::optional<double>& value : values_) {
            out.push_back(value ? std::llround(*value) * factor : model::kUnmeasured);
        }
        return out;
    }
    /// Divides by `time`. With `fills`, a step that has time but no value is 0.
    model::UsageValues per(const ChartSteps& time, std::int64_t factor, bool fills = false) const {
        model::UsageValues out(values_.size(), model::kUnmeasured);
        for (std::size_t i = 0; i < out.size(); ++i) {
            const double divisor = time.values_.at(i).value_or(0);
            if (divisor > 0 && (fills || has(i))) {
                out.at(i) =
                    std::llround(values_.at(i).value_or(0) * static_cast<double>(factor) / divisor);
            }
        }
        return out;
    }

private:
    std::vector<std::optional<double>> values_;
};

std::vector<StepShare> steps_of_record(
    const protocol::UsageQuery& query, const UsageRecord& record
) {
    const std::int64_t length = record.end_ms - record.start_ms;
    const std::int64_t overlap_min = std::clamp<std::int64_t>(length / 2, 1, kStepOverlapMinMs);
    std::vector<StepShare> out;
    std::int64_t step =
        std::max<std::int64_t>((record.start_ms - query.start_ms) / query.step_ms, 0);
    for (; step < query.steps && query.start_ms + step * query.step_ms < record.end_ms; ++step) {
        const std::int64_t begin = query.start_ms + step * query.step_ms;
        const std::int64_t overlap =
            std::min(record.end_ms, begin + query.step_ms) - std::max(record.start_ms, begin);
        if (overlap >= overlap_min) {
            out.push_back(
                {static_cast<std::size_t>(step),
                 static_cast<double>(overlap) / static_cast<double>(length)}
            );
        }
    }
    return out;
}

/// Returns the runs of steps without a record that lie within the history.
std::vector<model::UsageGap> gaps_in_steps(
    const protocol::UsageQuery& query, const UsageSource& source, const ChartSteps& covered
) {
    std::vector<model::UsageGap> out;
    bool has_begun = source.oldest_ms && *source.oldest_ms + hours(1).ms() <= query.start_ms;
    // The last step is still in progress.
    for (std::int64_t step = 0; step + 1 < query.steps; ++step) {
        const bool is_recorded = covered.has(static_cast<std::size_t>(step));
        has_begun = has_begun || is_recorded;
        if (is_recorded || !has_begun) {
            continue;
        }
        const std::int64_t begin = milliseconds(query.start_ms + step * query.step_ms).ns;
        if (out.empty() || out.back().end_time != begin) {
            out.push_back({.reason = "recorded nothing", .start_time = begin});
        }
        out.back().end_time = begin + milliseconds(query.step_ms).ns;
    }
    return out;
}

/// Returns the visible jobs with the largest shares of all tasks' CPU time and memory.
std::vector<JobName> largest_jobs(const protocol::UsageQuery& query, const UsageSource& source) {
    struct Totals {
        double cpu{};
        double memory{};
    };
    std::map<JobName, Totals> jobs;
    Totals all{.cpu = 1, .memory = 1};
    source.scan([&](const UsageRecord& record) {
        if (steps_of_record(query, record).empty()) {
            return;
        }
        for (const UsageRow& row : record.rows) {
            if (!may_name_owner(query, row.owner)) {
                continue;
            }
            for (Totals* sum : {&all, &jobs[{row.owner.namespace_, row.owner.job_id}]}) {
                sum->cpu += static_cast<double>(row.cpu_ms);
                sum->memory += static_cast<double>(row.memory_kib_seconds);
            }
        }
    });
    std::vector<std::pair<double, const JobName*>> ranked;
    ranked.reserve(jobs.size());
    for (const auto& [name, sum] : jobs) {
        ranked.emplace_back(sum.cpu / all.cpu + sum.memory / all.memory, &name);
    }
    std::ranges::stable_sort(ranked, std::greater(), [](const auto& one) { return one.first; });
    std::vector<JobName> out;
    for (std::size_t i = 0; i < std::min(ranked.size(), kChartJobsMax); ++i) {
        out.push_back(*ranked.at(i).second);
    }
    return out;
}

/// Collects who has held each card during a chart's period.
class CardHistory {
public:
    explicit CardHistory(const protocol::UsageQuery& query) : query_(&query) {}

    void add(const UsageRecord& record) {
        for (const CardRow& card : record.cards) {
            for (CardHold hold : card.holds) {
                const UsageOwner owner{
                    .namespace_ = hold.namespace_,
                    .job_id = hold.job_id,
                    .job_index = hold.job_index
                };
                const bool is_of_node = query_->view == protocol::UsageView::NodeChart;
                if (hold.end_ms < query_->start_ms ||
                    (!is_of_node && !selects_owner(*query_, owner))) {
                    continue;
                }
                if (!may_name_owner(*query_, owner)) {
                    hold.namespace_ = hold.job_id = "";
                }
                std::vector<CardHold>& holds = holds_[card.id];
                if (holds.size() == kCardHoldsMax) {
                    holds.erase(holds.begin());
                }
                add_card_hold(holds, hold);
            }
        }
    }

    std::vector<model::CardPeriod> periods() const {
        std::vector<model::CardPeriod> out;
        for (const auto& [card, holds] : holds_) {
            for (const CardHold& hold : holds) {
                out.push_back(
                    {card,
                     hold.namespace_,
                     hold.job_id,
                     milliseconds(hold.start_ms).ns,
                     milliseconds(hold.end_ms).ns}
                );
            }
        }
        return out;
    }

private:
    const protocol::UsageQuery* query_;
    std::map<std::string, std::vector<CardHold>> holds_;
};

void add_row_to_summary(
    const UsageRecord& record, const UsageRow& row, model::TaskUsageSummary& sum
) {
    const UsageOwner& owner = row.owner;
    if (sum.first_time == 0) {
        sum.namespace_ = owner.namespace_;
        sum.job_id = owner.job_id;
        sum.task_group = owner.group;
        sum.task = owner.task;
        sum.first_time = milliseconds(record.start_ms).ns;
    }
    sum.is_batch = owner.is_batch;
    sum.is_item = owner.is_item;
    sum.last_time = milliseconds(record.end_ms).ns;
    sum.run_seconds += static_cast<double>(row.run_ms) / 1000;
    sum.cpu_seconds += static_cast<double>(row.cpu_ms) / 1000;
    sum.completions += row.completions;
    sum.reserved_cpu = owner.cpu_mhz;
    sum.reserved_millicores = owner.millicores;
    sum.reserved_memory_mb = owner.memory_mb;
    sum.peak_memory_bytes = std::max(sum.peak_memory_bytes, row.instance_memory_kib * kViewKib);
    sum.has_whole_peak = sum.has_whole_peak || row.has_whole_peak > 0;
    sum.memory_kills += row.memory_kills;
    sum.killed_at_mb = std::max(sum.killed_at_mb, row.killed_at_mb);
    sum.card_seconds += static_cast<double>(row.card_ms) / 1000;
    sum.busy_card_seconds += static_cast<double>(row.busy_card_ms) / 1000;
    if (row.run_ms >= kBusiestHourMinMs) {
        sum.busiest_millicores =
            std::max(sum.busiest_millicores, row.cpu_ms * model::kMillicoresPerCore / row.run_ms);
    }
    if (sum.run_seconds > 0) {
        sum.mean_millicores = std::llround(sum.cpu_seconds * 1000 / sum.run_seconds);
    }
    sum.mean_cpu = sum.mean_millicores * owner.core_mhz / model::kMillicoresPerCore;
    sum.busiest_cpu = sum.busiest_millicores * owner.core_mhz / model::kMillicoresPerCore;
}

}  // namespace

model::UsageChart node_usage_chart(const protocol::UsageQuery& query, const UsageSource& source) {
    const std::vector<JobName> named = largest_jobs(query, source);
    const ChartSteps empty(query);
    ChartSteps covered = empty;
    ChartSteps cpu = empty;
    ChartSteps memory = empty;
    ChartSteps reserved_cpu = empty;
    ChartSteps reserved_memory = empty;
    // The last of each is for all other jobs.
    std::vector<ChartSteps> jobs_cpu(named.size() + 1, empty);
    std::vector<ChartSteps> jobs_memory(named.size() + 1, empty);
    struct CardSteps {
        ChartSteps measured;
        ChartSteps busy;
        ChartSteps memory_kib;
    };
    std::map<std::string, CardSteps> cards;
    CardHistory holders(query);
    source.scan([&](const UsageRecord& record) {
        holders.add(record);
        const std::vector<StepShare> steps = steps_of_record(query, record);
        covered.add(steps, record.covered_ms);
        cpu.add(steps, record.cpu_ms);
        memory.raise(steps, record.memory_kib);
        reserved_cpu.raise(steps, record.reserved_millicores);
        reserved_memory.raise(steps, record.reserved_mb);
        for (const UsageRow& row : record.rows) {
            const auto found = std::ranges::find_if(named, [&](const JobName& name) {
                return name.second == row.owner.job_id && name.first == row.owner.namespace_ &&
                       may_name_owner(query, row.owner);
            });
            const auto place = static_cast<std::size_t>(found - named.begin());
            jobs_cpu.at(place).add(steps, row.cpu_ms);
            jobs_memory.at(place).add(steps, row.memory_kib_seconds);
        }
        for (const CardRow& row : record.cards) {
            // A card whose driver reports nothing has only holders.
            if (row.measured_ms == 0 && row.memory_kib == 0) {
                continue;
            }
            CardSteps& card =
                cards.try_emplace(row.id, CardSteps{empty, empty, empty}).first->second;
            card.measured.add(steps, row.measured_ms);
            card.busy.add(steps, row.busy_ms);
            card.memory_kib.raise(steps, row.memory_kib);
        }
    });
    const auto mean_usage = [&](std::size_t place, const JobName& name) {
        return model::UsageSeries{
            .namespace_ = name.first,
            .job_id = name.second,
            .millicores = jobs_cpu.at(place).per(covered, model::kMillicoresPerCore, true),
            .memory_bytes = jobs_memory.at(place).per(covered, kViewKib * 1000, true)
        };
    };
    model::UsageChart out;
    out.total.millicores = cpu.per(covered, model::kMillicoresPerCore);
    out.total.memory_bytes = memory.scaled(kViewKib);
    out.reserved.millicores = reserved_cpu.scaled(1);
    out.reserved.memory_bytes = reserved_memory.scaled(kViewMib);
    for (const JobName& name : named) {
        out.jobs.push_back(mean_usage(out.jobs.size(), name));
    }
    out.other_jobs = mean_usage(named.size(), JobName());
    for (const auto& [id, card] : cards) {
        out.cards.push_back(
            {.id = id,
             .load_percent = card.busy.per(card.measured, 100),
             .memory_bytes = card.memory_kib.scaled(kViewKib)}
        );
    }
    out.card_holders = holders.periods();
    out.gaps = gaps_in_steps(query, source, covered);
    return out;
}

model::UsageChart job_usage_chart(const protocol::UsageQuery& query, const UsageSource& source) {
    const ChartSteps empty(query);
    ChartSteps covered = empty;
    ChartSteps cpu = empty;
    ChartSteps memory = empty;
    ChartSteps reserved_cpu = empty;
    ChartSteps reserved_memory = empty;
    ChartSteps limit = empty;
    ChartSteps card_busy = empty;
    ChartSteps card_memory = empty;
    std::map<std::int64_t, std::uint64_t> releases;
    std::map<std::int64_t, model::MemoryKillMark> kills;
    CardHistory holders(query);
    source.scan([&](const UsageRecord& record) {
        holders.add(record);
        const std::vector<StepShare> steps = steps_of_record(query, record);
        covered.add(steps, record.covered_ms);
        std::optional<UsageRow> sum;
        bool has_limit = true;
        for (const UsageRow& row : record.rows) {
            if (steps.empty() || !selects_owner(query, row.owner)) {
                continue;
            }
            UsageRow& all = sum ? *sum : sum.emplace();
            all.memory_kib += row.memory_kib;
            all.reserved_millicores += row.reserved_millicores;
            all.reserved_mb += row.reserved_mb;
            all.limit_mb += row.limit_mb;
            all.card_memory_kib += row.card_memory_kib;
            has_limit = has_limit && row.limit_mb > 0;
            cpu.add(steps, row.cpu_ms);
            if (row.card_ms > 0) {
                card_busy.add(steps, row.busy_card_ms);
            }
            if (row.owner.release_ms >= query.start_ms) {
                releases[row.owner.release_ms] = row.owner.version;
            }
            if (row.memory_kills > 0 && row.last_kill_ms >= query.start_ms) {
                model::MemoryKillMark& mark = kills[row.last_kill_ms / query.step_ms];
                mark.time = std::max(mark.time, milliseconds(row.last_kill_ms).ns);
                mark.count += row.memory_kills;
            }
        }
        if (!sum) {
            return;
        }
        memory.raise(steps, sum->memory_kib);
        reserved_cpu.raise(steps, sum->reserved_millicores);
        reserved_memory.raise(steps, sum->reserved_mb);
        if (has_limit) {
            limit.raise(steps, sum->limit_mb);
        }
        if (sum->card_memory_kib > 0) {
            card_memory.raise(steps, sum->card_memory_kib);
        }
    });
    model::UsageChart out;
    out.total.millicores = cpu.per(covered, model::kMillicoresPerCore);
    out.total.memory_bytes = memory.scaled(kViewKib);
    out.reserved.millicores = reserved_cpu.scaled(1);
    out.reserved.memory_bytes = reserved_memory.scaled(kViewMib);
    out.limit_bytes = limit.scaled(kViewMib);
    out.card_holders = holders.periods();
    if (card_busy.has_any() || card_memory.has_any()) {
        out.cards.push_back(
            {.load_percent = card_busy.per(covered, 100),
             .memory_bytes = card_memory.scaled(kViewKib)}
        );
    }
    for (const auto& [time_ms, version] : releases) {
        out.releases.push_back({.time = milliseconds(time_ms).ns, .version = version});
    }
    for (const auto& [step, mark] : kills) {
        out.memory_kills.push_back(mark);
    }
    if (cpu.has_any()) {
        out.gaps = gaps_in_steps(query, source, covered);
    }
    return out;
}

model::UsageReport usage_report(const protocol::UsageQuery& query, const UsageSource& source) {
    // A first pass chooses the tasks, because summaries of all of them could take a hundred MiB.
    std::map<UsageKey, double> reserved;
    source.scan([&](const UsageRecord& record) {
        for (const UsageRow& row : record.rows) {
            if (selects_owner(query, row.owner)) {
                reserved[usage_key(row.owner)] +=
                    static_cast<double>(row.run_ms) * static_cast<double>(row.owner.memory_mb);
            }
        }
    });
    std::vector<std::pair<double, const UsageKey*>> ranked;
    ranked.reserve(reserved.size());
    for (const auto& [key, amount] : reserved) {
        ranked.emplace_back(amount, &key);
    }
    std::ranges::stable_sort(ranked, std::greater(), [](const auto& one) { return one.first; });
    model::UsageReport out;
    out.is_truncated = ranked.size() > protocol::kUsageTasksMax;
    out.tasks.resize(std::min(ranked.size(), protocol::kUsageTasksMax));
    std::map<UsageKey, model::TaskUsageSummary*> chosen;
    for (std::size_t i = 0; i < out.tasks.size(); ++i) {
        chosen.emplace(*ranked.at(i).second, &out.tasks.at(i));
    }
    source.scan([&](const UsageRecord& record) {
        for (const UsageRow& row : record.rows) {
            const auto found =
                selects_owner(query, row.owner) ? chosen.find(usage_key(row.owner)) : chosen.end();
            if (found != chosen.end()) {
                add_row_to_summary(record, row, *found->second);
            }
        }
    });
    // The store may have been discarded between the passes.
    std::erase_if(out.tasks, [](const auto& task) { return task.job_id.empty(); });
    return out;
}

protocol::UsageReply answer_usage_query(
    const protocol::UsageQuery& query, UsageStore& store, const UsageRecord& unfinished
) {
    const UsageSource source{
        .scan =
            [&](const UsageVisitor& visit) {
                store.scan(query.start_ms, query.step_ms < hours(1).ms(), visit);
                visit(unfinished);
            },
        .oldest_ms = store.oldest_ms()
    };
    protocol::UsageReply out;
    switch (query.view) {
        case protocol::UsageView::NodeChart:
            out.chart = node_usage_chart(query, source);
            break;
        case protocol::UsageView::JobChart:
            out.chart = job_usage_chart(query, source);
            break;
        case protocol::UsageView::Summary:
            out.report = usage_report(query, source);
            break;
        case protocol::UsageView::Cards:
            break;
    }
    out.problem = store.problem();
    return out;
}

}  // namespace nl::drivers
