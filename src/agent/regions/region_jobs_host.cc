#include "agent/regions/region_jobs_host.h"

#include "api/jobs/region_jobs.h"
#include "io/clock.h"
#include "io/entropy.h"
#include "io/log.h"
#include "state/queries/region_jobs.h"
#include "telemetry/registry.h"

#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <utility>

namespace nl::agent {

RegionJobsHost::RegionJobsHost(Parts parts) : parts_(std::move(parts)) {}

void RegionJobsHost::start() {
    parts_.loop.must_post([this] { look(); });
}

void RegionJobsHost::wake() {
    parts_.loop.must_post([this] { act(); });
}

void RegionJobsHost::look() {
    parts_.loop.run_at(io::now() + kPollInterval, [this] { look(); });
    act();
}

void RegionJobsHost::act() {
    const api::Context context = parts_.context();
    if (context.agent == nullptr) {
        return;  // The agent is still starting.
    }
    const bool leads = parts_.leads() && context.state;
    if (!jobs_) {
        jobs_.emplace(server::RegionJobs::Options{
            .region = parts_.region, .keep_versions = context.agent->job_tracked_versions
        });
    }
    if (!leads) {
        jobs_->retire();
        settle(context.state);
        const std::lock_guard lock(mutex_);
        lacking_.clear();
        return;
    }
    if (!jobs_->leads()) {
        jobs_->lead(io::now());
    }
    Rng rng(io::random_seed());
    for (const state::Command& command :
         jobs_->tick(context.state, io::now(), io::wall_now(), rng)) {
        parts_.propose(command, [this](const Result<void>& applied) {
            if (!applied) {
                io::log_debug(
                    "server", "failed to update a multi-region job: {}", applied.error().message
                );
            }
            // Run again after the pause that follows a report, in case more work is pending.
            parts_.loop.run_at(io::now() + server::RegionJobs::kPause, [this] { act(); });
        });
    }
    for (const std::string& news : jobs_->take_news()) {
        io::log_warn("server", "{}", news);
    }
    for (const std::string& region : jobs_->regions_to_notify(context.state, io::now())) {
        if (!calls_.contains(region)) {
            tell(region, context.state);
        }
    }
    settle(context.state);
    count(context.state);
}

void RegionJobsHost::tell(const std::string& region, const state::Snapshot& snapshot) {
    const std::vector<std::string> addresses = parts_.paths.order(snapshot, region, io::now());
    const Instant sent = io::now();
    const Bytes report = encode(jobs_->report(region, snapshot, sent));
    if (addresses.empty()) {
        return;
    }
    calls_.insert(region);
    const std::string& address = addresses.front();
    parts_.peers.call_unary(
        parts_.request(address, region, report, kTimeout),
        [this, region, address, sent](Result<Bytes> response) {
            parts_.loop.must_post([this, region, address, sent, a = std::move(response)] {
                answered(region, address, sent, a);
            });
        }
    );
}

void RegionJobsHost::answered(
    const std::string& region,
    const std::string& address,
    Instant sent,
    const Result<Bytes>& response
) {
    calls_.erase(region);
    if (!response) {
        const bool is_there = response.error().code != ErrorCode::Unavailable &&
                              response.error().code != ErrorCode::Timeout;
        parts_.paths.note(address, is_there, io::now());
        if (is_there && rejections_.insert(region + response.error().message).second) {
            io::log_warn(
                "server",
                "failed to sync multi-region jobs with region {}: {}",
                region,
                response.error().message
            );
        }
        return;
    }
    parts_.paths.note(address, true, io::now());
    auto theirs = decode<server::RegionReport>(*response);
    if (!theirs || theirs->region != region) {
        return;
    }
    if (!theirs->leads) {
        if (!theirs->leader.empty() && theirs->leader != address) {
            parts_.paths.prefer(region, theirs->leader);
        }
        return;
    }
    if (jobs_ && jobs_->leads()) {
        jobs_->hear(std::move(*theirs), io::now(), sent);
        act();
    }
}

void RegionJobsHost::answer(
    server::RegionReport theirs, std::function<void(Result<server::RegionReport>)> done
) {
    parts_.loop.must_post([this, theirs = std::move(theirs), done = std::move(done)]() mutable {
        const api::Context context = parts_.context();
        server::RegionReport out;
        out.region = parts_.region;
        if (const api::Peer* leader = context.cluster.leader_peer()) {
            out.leader = leader->address;
        }
        if (!parts_.leads() || !context.state) {
            done(std::move(out));
            return;
        }
        if (!api::shares_access(*context.agent)) {
            done(fail(
                ErrorCode::FailedPrecondition,
                "region \"{}\" has independent ACLs: multi-region jobs require the same "
                "server.authoritative_region in every region",
                parts_.region
            ));
            return;
        }
        if (!jobs_ || !jobs_->leads()) {
            act();
        }
        const std::string region = theirs.region;
        jobs_->hear(std::move(theirs), io::now());
        out = jobs_->report(region, context.state, io::now());
        done(std::move(out));
        act();
    });
}

// ---- for the API

bool RegionJobsHost::take(api::WaitServer& call, const Answered& done) {
    if (auto* ask = std::get_if<api::AskRegions>(&call.call)) {
        ask_all(std::move(*ask), done);
        return true;
    }
    if (auto* await = std::get_if<api::AwaitRegions>(&call.call)) {
        parts_.loop.must_post([this, call = std::move(*await), done] {
            if (waiting_.size() >= kWaitingMax) {
                done({.text = "some region"});
                return;
            }
            const Instant now = io::now();
            waiting_.push_back({call, now, now + call.timeout, done});
            act();
        });
        return true;
    }
    return false;
}

void RegionJobsHost::ask_all(api::AskRegions call, const Answered& done) {
    struct Gathering {
        std::mutex mutex;
        api::ServerAnswered answer;
        std::size_t open{0};
        Answered done;
    };
    const auto gathering = std::make_shared<Gathering>();
    gathering->open = call.all.size();
    gathering->done = done;
    for (const api::AskRegions::One& one : call.all) {
        gathering->answer.regions.push_back({.region = one.region});
    }
    for (std::size_t i = 0; i < call.all.size(); ++i) {
        api::AskRegions::One& one = call.all[i];
        parts_.ask(
            one.region,
            std::move(one.request),
            call.timeout,
            [gathering, i](Result<api::Response> response) {
                {
                    const std::lock_guard lock(gathering->mutex);
                    gathering->answer.regions[i].response = std::move(response);
                    if (--gathering->open > 0) {
                        return;
                    }
                }
                gathering->done(std::move(gathering->answer));
            }
        );
    }
}

void RegionJobsHost::settle(const state::Snapshot& snapshot) {
    std::vector<Waiting> open;
    std::vector<std::pair<Answered, std::string>> over;
    for (Waiting& one : waiting_) {
        const model::RegionJob* row =
            snapshot ? state::region_job(snapshot, one.call.namespace_, one.call.job_id) : nullptr;
        std::vector<std::string> missing;
        if (!jobs_->leads()) {
            // The new leader will deliver the job.
            over.emplace_back(std::move(one.done), "some region");
            continue;
        }
        if (row != nullptr && row->submission == one.call.submission) {
            missing = jobs_->lacking(*row);
        }
        if (missing.empty()) {
            telemetry::registry()
                .timer("nomad.nomad.region.job_shared", {})
                .add(io::now() - one.began);
        } else if (io::now() < one.until &&
                   std::ranges::any_of(missing, [&](const std::string& region) {
                       return api::region_has_live_server(snapshot, region);
                   })) {
            open.push_back(std::move(one));
            continue;
        }
        over.emplace_back(std::move(one.done), fmt::format("{}", fmt::join(missing, ", ")));
    }
    waiting_ = std::move(open);
    for (auto& [done, missing] : over) {
        done({.text = std::move(missing)});
    }
}

void RegionJobsHost::count(const state::Snapshot& snapshot) {
    std::map<std::string, std::size_t> lacking;
    for (const model::RegionJob& row : state::region_jobs(snapshot)) {
        for (const std::string& region : row.audience) {
            if (region != parts_.region) {
                lacking.try_emplace(region);
            }
        }
        if (!row.delivered) {
            for (const std::string& region : jobs_->lacking(row)) {
                ++lacking[region];
            }
        }
    }
    const std::lock_guard lock(mutex_);
    lacking_ = std::move(lacking);
}

void RegionJobsHost::add_metrics(api::Metrics& to, const std::string& host) const {
    const std::lock_guard lock(mutex_);
    for (const auto& [region, count] : lacking_) {
        to.gauges.push_back(
            {.name = "nomad.nomad.region.jobs_missing",
             .labels = {{"host", host}, {"region", region}},
             .value = static_cast<double>(count)}
        );
    }
}

}  // namespace nl::agent
