#include "agent/node/parts/usage_recorder.h"

#include "base/size_text.h"
#include "drivers/usage/counters.h"
#include "drivers/usage/usage_views.h"
#include "io/clock.h"
#include "model/allocation/device_share.h"
#include "model/allocation/reserved_cpu.h"
#include "model/runs/steps.h"
#include "model/runs/submitter.h"

#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <future>
#include <utility>

namespace nl::agent {
namespace {

constexpr Duration kUsageRoundInterval = seconds(10);
/// A young task is read after each half of its age, but no more often than this. A container is
/// read after each twentieth, because its exit does not report what it used after its last reading.
constexpr Duration kYoungTaskInterval = milliseconds(250);
constexpr std::int64_t kProcessReadingsPerAge = 2;
constexpr std::int64_t kContainerReadingsPerAge = 20;
/// Up to this many tasks are read again for a query, so that its last step is complete.
constexpr std::size_t kRereadTasksMax = 500;
/// How long a task is left alone after its driver has failed to find it.
constexpr Duration kCounterRetryDelay = seconds(30);
/// Less than the servers wait.
constexpr Duration kUsageQueryTimeout = seconds(4);

Duration reading_interval(const std::string& driver, Duration age) {
    return age / (client::has_images(driver) ? kContainerReadingsPerAge : kProcessReadingsPerAge);
}

std::optional<drivers::MeteredTask> metered_task(
    const client::Node& node, const client::TaskId& id
) {
    const model::Allocation* alloc = node.alloc(id.alloc);
    if (alloc == nullptr || alloc->job == nullptr || !alloc->allocated_resources) {
        return std::nullopt;
    }
    const model::Job& job = *alloc->job;
    const auto group =
        std::ranges::find(job.task_groups, alloc->task_group, &model::TaskGroup::name);
    const auto given = alloc->allocated_resources->tasks.find(id.task);
    if (group == job.task_groups.end() || given == alloc->allocated_resources->tasks.end()) {
        return std::nullopt;
    }
    const auto task = std::ranges::find(group->tasks, id.task, &model::Task::name);
    const std::string driver = task == group->tasks.end() ? "" : task->driver;
    const model::AllocatedTaskResources& resources = given->second;

    drivers::MeteredTask out;
    out.owner = {
        .namespace_ = alloc->namespace_,
        .job_id = job.parent_id.empty() ? job.id : job.parent_id,
        .group = group->name,
        .task = id.task,
        .job_index = job.create_index.value,
        .version = job.version,
        .release_ms = job.parent_id.empty() ? Duration{job.submit_time}.ms() : 0,
        .is_batch = model::runs_to_completion(job, *group),
        .is_item = driver == model::kUserDriver,
        .cpu_mhz = model::reserved_cpu(resources)
    };
    if (const auto& machine = node.node().node_resources; machine && machine->cpu) {
        out.owner.core_mhz =
            machine->cpu->cpu_shares / std::max<std::int64_t>(machine->cpu->total_cpu_cores, 1);
    }
    if (resources.cpu) {
        out.owner.millicores = resources.cpu->item_cores ? resources.cpu->item_cores->millicores
                                                         : std::ssize(resources.cpu->reserved_cores
                                                           ) * model::kMillicoresPerCore;
    }
    if (resources.memory) {
        out.owner.memory_mb = resources.memory->memory_mb;
        const bool has_limit = driver != "raw_exec" && resources.memory->memory_max_mb >= 0;
        out.limit_mb =
            has_limit ? std::max(out.owner.memory_mb, resources.memory->memory_max_mb) : 0;
    }
    for (const model::AllocatedDeviceResource& device : resources.devices) {
        for (const std::string& card : device.device_ids) {
            if (device.type == "gpu") {
                out.cards.emplace_back(model::device_share(card).name);
            }
        }
    }
    return out;
}

std::vector<std::string> nvidia_card_ids(const model::Node& node) {
    std::vector<std::string> out;
    if (!node.node_resources) {
        return out;
    }
    for (const model::NodeDeviceResource& device : node.node_resources->devices) {
        for (const model::NodeDevice& instance : device.instances) {
            if (device.vendor == "nvidia" && device.type == "gpu") {
                out.push_back(instance.id);
            }
        }
    }
    return out;
}

bool is_valid_usage_query(const protocol::UsageQuery& query) {
    const std::int64_t latest_ms = Duration{INT64_MAX / 2}.ms();
    return query.steps > 0 && query.steps <= protocol::kUsageStepsMax && query.step_ms > 0 &&
           query.step_ms <= protocol::kUsageRetention.ms() && query.start_ms >= 0 &&
           query.start_ms <= latest_ms;
}

}  // namespace

void UsageRecorder::start() {
    const auto& options = setup_->options.config.options;
    const auto min_free = options.find("disk.min_free");
    store_ = std::make_unique<drivers::UsageStore>(drivers::UsageStore::Options{
        .directory = setup_->state_dir + "/usage",
        .min_free_bytes = min_free == options.end() ? std::nullopt : parse_size(min_free->second)
    });
    if (!is_enabled()) {
        store_->discard();
        return;
    }
    loop_.start();
    loop_.must_post([this] { open(); });
}

void UsageRecorder::open() {
    drivers::UsageMeter::Start start;
    start.checkpoint = setup_->rebooted ? std::nullopt : store_->checkpoint();
    start.now = io::now();
    start.wall = io::wall_now();
    start.host = drivers::read_host_counters();
    start.cores = ::sysconf(_SC_NPROCESSORS_ONLN);
    meter_ = std::make_unique<drivers::UsageMeter>(start);
    minute_ = start.wall.unix_ns / minutes(1).ns;
    run_round();
}

void UsageRecorder::stop() {
    is_stopping_ = true;
    loop_.stop();
    gpus_.stop();
    if (meter_ && has_seen_task_) {
        store_record();
    }
    meter_.reset();
    watched_.clear();
    store_.reset();
}

void UsageRecorder::observe(const client::Event& event) {
    if (!is_enabled()) {
        return;
    }
    if (const auto* driver = std::get_if<client::DriverEvent>(&event)) {
        if (const auto* started = std::get_if<client::Started>(&driver->what)) {
            begin_task(driver->id, started->handle.driver);
        } else if (const auto* recovered = std::get_if<client::Recovered>(&driver->what)) {
            begin_task(driver->id, recovered->handle.driver);
        } else if (const auto* exited = std::get_if<client::Exited>(&driver->what)) {
            end_task(driver->id, exited->result);
        } else if (std::holds_alternative<client::StartFailed>(driver->what)) {
            forget_unmetered(driver->id);
        }
    } else if (const auto* changed = std::get_if<client::FactsChanged>(&event)) {
        loop_.must_post([this, cards = nvidia_card_ids(changed->facts)] {
            if (std::exchange(cards_, cards) != cards) {
                read_cards(true);
            }
        });
    }
}

void UsageRecorder::observe(const client::Effects& effects) {
    if (!is_enabled()) {
        return;
    }
    for (const client::DriverCall& call : effects.drivers) {
        if (std::holds_alternative<client::CallStart>(call.what)) {
            phases_.try_emplace(call.id, Phase::Starting);
        } else if (std::holds_alternative<client::CallRecover>(call.what)) {
            phases_.try_emplace(call.id, Phase::Recovering);
        } else if (std::holds_alternative<client::CallDestroy>(call.what)) {
            forget_unmetered(call.id);
            client::ExitResult unknown;
            unknown.error = "the task reported no exit";
            end_task(call.id, unknown);
        }
    }
}

void UsageRecorder::forget_unmetered(const client::TaskId& id) {
    const auto found = phases_.find(id);
    if (found != phases_.end() && found->second != Phase::Metered) {
        phases_.erase(found);
    }
}

// While the loop's queue is full, new tasks are not recorded.
void UsageRecorder::begin_task(const client::TaskId& id, const std::string& driver) {
    const auto found = phases_.find(id);
    if (found == phases_.end() || found->second == Phase::Metered) {
        return;
    }
    const auto task = metered_task(node_->node(), id);
    const bool is_recovered = found->second == Phase::Recovering;
    if (task && loop_.post([this, id, one = *task, driver, is_recovered, now = io::now()] {
            meter_->add(id, one, is_recovered, now);
            watch(id, driver, now);
        })) {
        found->second = Phase::Metered;
    }
}

void UsageRecorder::end_task(const client::TaskId& id, const client::ExitResult& exit) {
    const auto entry = phases_.extract(id);
    if (entry.empty()) {
        return;
    }
    const Phase phase = entry.mapped();
    const Instant now = io::now();
    const bool has_whole_peak =
        exit.peak_memory_bytes > 0 && !drivers_->registry().supervised().lacks_cgroup_peak(id);
    const auto finish = [this, id, exit, has_whole_peak, now] {
        if (has_whole_peak) {
            meter_->note_whole_peak(id, exit.succeeded());
        }
        meter_->finish(id, exit, now);
    };
    if (phase == Phase::Metered) {
        loop_.must_post([this, id, finish] {
            watched_.erase(id);
            finish();
        });
        return;
    }
    const auto task = metered_task(node_->node(), id);
    if (!task) {
        return;
    }
    static_cast<void>(loop_.post([this, id, one = *task, exit, phase, finish, now] {
        has_seen_task_ = true;
        if (phase == Phase::Recovering) {
            meter_->finish_unwatched(id, one, exit, now);
            return;
        }
        meter_->add(id, one, false, now);
        finish();
    }));
}

void UsageRecorder::watch(const client::TaskId& id, std::string driver, Instant since) {
    has_seen_task_ = true;
    watched_[id] = {.driver = std::move(driver), .since = since, .due = since};
    if (!std::exchange(is_reading_young_, true)) {
        loop_.run_at(io::now() + kYoungTaskInterval, [this] { read_young_tasks(); });
    }
}

void UsageRecorder::read_task(const client::TaskId& id, Watched& task) {
    if (is_stopping_ || (!task.read && io::now() < task.due)) {
        return;
    }
    if (!task.read) {
        client::Driver* driver = drivers_->registry().find(task.driver);
        task.read = driver == nullptr
                        ? client::CounterReader()
                        : driver->counter_reader(id).value_or(client::CounterReader());
    }
    Result<client::TaskCounters> counters = fail(ErrorCode::NotFound, "the task has no counters");
    if (task.read) {
        counters = task.read();
    }
    const Instant now = io::now();
    if (!counters) {
        task.read = nullptr;
        task.due = now + kCounterRetryDelay;
        return;
    }
    meter_->sample(id, *counters, now);
    if (counters->high_water_bytes > 0 &&
        !drivers_->registry().supervised().lacks_cgroup_peak(id)) {
        meter_->note_whole_peak(id, false);
    }
    task.due = now + reading_interval(task.driver, now - task.since);
}

void UsageRecorder::read_young_tasks() {
    const Instant now = io::now();
    is_reading_young_ = false;
    for (auto& [id, task] : watched_) {
        if (reading_interval(task.driver, now - task.since) >= kUsageRoundInterval) {
            continue;
        }
        is_reading_young_ = true;
        if (task.due <= now) {
            read_task(id, task);
        }
    }
    if (is_reading_young_) {
        loop_.run_at(io::now() + kYoungTaskInterval, [this] { read_young_tasks(); });
    }
}

void UsageRecorder::read_cards(bool ends_minute) {
    // Opening the driver wakes idle cards, so cards without a holder are read only once a minute.
    const bool holds_cards = meter_->holds_cards();
    const bool held_cards = std::exchange(held_cards_, holds_cards);
    if (is_stopping_ || cards_.empty() || !(holds_cards || held_cards || ends_minute)) {
        return;
    }
    gpus_.sample(cards_, holds_cards, [this](std::vector<protocol::CardStatus> readings) {
        loop_.must_post([this, all = std::move(readings)] { meter_->sample_cards(all, io::now()); }
        );
    });
}

void UsageRecorder::run_round() {
    for (auto& [id, task] : watched_) {
        read_task(id, task);
    }
    meter_->sample_host(drivers::read_host_counters());
    const std::int64_t minute = io::wall_now().unix_ns / minutes(1).ns;
    const bool ends_minute = std::exchange(minute_, minute) != minute;
    if (ends_minute) {
        store_record();
    }
    read_cards(ends_minute);
    const Duration into_round{io::wall_now().unix_ns % kUsageRoundInterval.ns};
    loop_.run_at(io::now() + (kUsageRoundInterval - into_round), [this] { run_round(); });
}

void UsageRecorder::store_record() {
    const Instant now = io::now();
    const WallTime wall = io::wall_now();
    meter_->sample_host(drivers::read_host_counters());
    const drivers::UsageRecord record = meter_->close(now, wall);
    store_->append(record, meter_->checkpoint(now, wall));
}

protocol::UsageReply UsageRecorder::answer(const protocol::UsageQuery& asked) {
    if (asked.view == protocol::UsageView::Cards) {
        return {.cards = meter_->cards(io::now())};
    }
    for (auto& [id, task] : watched_) {
        if (task.read && watched_.size() <= kRereadTasksMax) {
            read_task(id, task);
        }
    }
    meter_->sample_host(drivers::read_host_counters());
    drivers::UsageMeter copy = *meter_;
    return drivers::answer_usage_query(asked, *store_, copy.close(io::now(), io::wall_now()));
}

Result<Bytes> UsageRecorder::query(BytesView encoded) {
    if (!is_enabled()) {
        return fail(ErrorCode::FailedPrecondition, "the history of usage is turned off");
    }
    NL_TRY(const protocol::UsageQuery asked, decode<protocol::UsageQuery>(encoded));
    if (!is_valid_usage_query(asked)) {
        return fail(ErrorCode::InvalidArgument, "the period of the usage query is invalid");
    }
    const auto promise = std::make_shared<std::promise<Bytes>>();
    std::future<Bytes> reply = promise->get_future();
    const Instant deadline = io::now() + kUsageQueryTimeout;
    // A query whose caller has given up is skipped, so that a backlog cannot starve the recording.
    const bool is_queued = loop_.post([this, asked, promise, deadline] {
        if (io::now() < deadline) {
            promise->set_value(encode(answer(asked)));
        }
    });
    if (!is_queued) {
        return fail(ErrorCode::Unavailable, "the history of usage is not available");
    }
    if (reply.wait_for(std::chrono::nanoseconds(kUsageQueryTimeout.ns)) !=
        std::future_status::ready) {
        return fail(ErrorCode::Timeout, "the history of usage is busy");
    }
    return reply.get();
}

}  // namespace nl::agent
