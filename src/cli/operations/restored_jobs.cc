#include "cli/operations/restored_jobs.h"

#include "cli/requests/wait.h"

#include <algorithm>

namespace nl::cli {
namespace {

constexpr Duration kRestoredJobPlacedWithin = minutes(1);
/// This covers pulling the image and replaying the WAL.
constexpr Duration kRestoredJobStartsWithin = hours(1);
/// Without an archiver to report the end of its recovery, a database must run for this long.
constexpr Duration kRestoredJobStableAfter = seconds(10);
constexpr Duration kRestoredJobPollInterval = seconds(1);

class RestoredVolume {
public:
    RestoredVolume(const Context& context, Api& api, Doc volume, std::string node_id)
        : context_(context),
          api_(api),
          id_(volume["ID"].text()),
          name_(volume["Name"].text()),
          node_id_(std::move(node_id)) {}

    Result<void> await_jobs() {
        NL_TRY(const Value status, read("volume", "backup", id_));
        if (Doc(status)["RestoreWarning"].text().empty()) {
            return {};
        }
        NL_TRY(const Value jobs, read("jobs"));
        for (const Doc stub : Doc(jobs).list()) {
            if (stub["Stop"].flag() || stub["Type"].text() != "service") {
                continue;
            }
            NL_TRY(const Value job, read("job", stub["ID"].text()));
            for (const Doc group : Doc(job)["TaskGroups"].list()) {
                if (group["Count"].integer() > 0 && is_used_by(group)) {
                    NL_TRY_VOID(await_group(stub["ID"].text(), group));
                }
            }
        }
        return {};
    }

private:
    template <class... Segments>
    Result<Value> read(const Segments&... path) {
        return api_.get({path...});
    }

    bool is_source_of(Doc request) const {
        const std::string source = request["Source"].text();
        return request["PerAlloc"].flag() ? name_.starts_with(source + "[") : name_ == source;
    }

    bool is_used_by(Doc group) const {
        return std::ranges::any_of(group["Volumes"].map(), [&](const auto& entry) {
            return is_source_of(entry.second);
        });
    }

    /// Returns the group's newest allocation on the volume's node, or null.
    Result<Value> newest_allocation(const std::string& job, Doc group) {
        NL_TRY(const Value all, read("job", job, "allocations"));
        Value out;
        for (const Doc alloc : Doc(all).list()) {
            const bool is_candidate = alloc["NodeID"].text() == node_id_ &&
                                      alloc["TaskGroup"].text() == group["Name"].text() &&
                                      alloc["DesiredStatus"].text() == "run";
            if (is_candidate &&
                alloc["CreateIndex"].integer() > Doc(out)["CreateIndex"].integer()) {
                out = alloc.value();
            }
        }
        return out;
    }

    /// The group's other tasks do not count, because they may crash until the database is up.
    Value database_state(Doc alloc, Doc group) const {
        for (const Doc task : group["Tasks"].list()) {
            for (const Doc mount : task["VolumeMounts"].list()) {
                const bool keeps_running =
                    task["Lifecycle"].is_null() || task["Lifecycle"]["Sidecar"].flag();
                if (keeps_running && is_source_of(group["Volumes"][mount["Volume"].text()])) {
                    return alloc["TaskStates"][task["Name"].text()].value();
                }
            }
        }
        return Value::Map{{"State", alloc["ClientStatus"].text()}};
    }

    /// An archiver advances the restorable point only once the recovery has ended.
    Result<bool> has_recovered(Doc alloc, Duration running_for) {
        NL_TRY(const Value response, read("volume", "backup", id_));
        const Doc status(response);
        return status["Archives"].flag() && status["Problem"].text().empty()
                   ? status["RestorableTime"].integer() > alloc["CreateTime"].integer()
                   : running_for >= kRestoredJobStableAfter;
    }

    Result<void> await_group(const std::string& job, Doc group) {
        context_.line(
            "Waiting for job \"{}\" to start, because \"{}\" was not checked", job, name_
        );
        const Environment& env = context_.env();
        const WallTime start = env.now();
        WallTime last_pending = start;
        const WaitOptions options{
            .subject = "job " + job,
            .timeout = kRestoredJobStartsWithin,
            .interval = kRestoredJobPollInterval
        };
        for (Wait wait(env, &api_, options); wait.next_round();) {
            NL_TRY(const Value alloc, newest_allocation(job, group));
            const Value task = database_state(alloc, group);
            const bool has_failed = Doc(alloc)["ClientStatus"].text() == "failed" ||
                                    Doc(task)["Restarts"].integer() > 0;
            const bool is_unplaced =
                alloc.is_null() && env.now() >= start + kRestoredJobPlacedWithin;
            if (has_failed || is_unplaced) {
                break;
            }
            if (Doc(task)["State"].text() != "running") {
                last_pending = env.now();
                continue;
            }
            NL_TRY(const bool is_up, has_recovered(alloc, env.now() - last_pending));
            if (is_up) {
                return {};
            }
        }
        return failure(
            "the volume \"{0}\" is restored, but job \"{1}\" has not started on it: see `job "
            "status {1}`",
            name_,
            job
        );
    }

    const Context& context_;
    Api& api_;
    std::string id_;
    std::string name_;
    std::string node_id_;
};

}  // namespace

Result<void> await_unchecked_databases(const Context& context, Doc operation) {
    for (const Doc volume : operation["Volumes"].list()) {
        if (!volume["HasBackup"].flag() || volume["Status"].text() != "complete") {
            continue;
        }
        NL_TRY(const auto api, context.open_api());
        api->set_read_retries({&context.env(), kFailoverTimeout});
        api->use_namespace(volume["Original"]["Namespace"].text());
        RestoredVolume restored(context, *api, volume["Original"], operation["TargetID"].text());
        NL_TRY_VOID(restored.await_jobs());
    }
    return {};
}

}  // namespace nl::cli
