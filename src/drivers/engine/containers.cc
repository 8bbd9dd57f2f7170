#include "drivers/engine/containers.h"

#include "base/backoff.h"
#include "base/percent_encoding.h"
#include "base/value_access.h"
#include "drivers/engine/advice.h"
#include "io/clock.h"
#include "io/log.h"
#include "wire/value_json.h"

#include <algorithm>
#include <chrono>
#include <thread>

namespace nl::drivers {
namespace {

constexpr Backoff kCreateBackoff{milliseconds(50), seconds(2)};
/// How long to wait for a removal that the engine has already started.
constexpr std::chrono::seconds kContainerRemovalTimeout{30};
constexpr std::chrono::milliseconds kRemovalPollInterval{100};
/// How long to wait for an "oom" event after an exit, and the timeout for that request.
constexpr Duration kOomEventDelay = milliseconds(250);
constexpr Duration kEventsTimeout = seconds(5);

std::string label_filter(const std::string& label) {
    return percent_encode(wire::write_json(Value(Value::Map{{"label", Value::List{Value(label)}}}))
    );
}

}  // namespace

Containers::Containers(
    const EngineClient& engine, const EnginePolicy& policy, std::string directory
)
    : engine_(engine), policy_(policy), directory_(std::move(directory)) {}

Result<std::string> Containers::create(
    const ContainerPlan& plan, const client::TaskId& task, const EngineCancel& stop
) {
    const std::int64_t attempts = plan.config.container_exists_attempts > 0
                                      ? plan.config.container_exists_attempts
                                      : policy_.container_exists_attempts;
    auto pause = kCreateBackoff.first;
    for (std::int64_t attempt = 0;; ++attempt) {
        auto made = engine_.call(
            "POST",
            "/containers/create?name=" + percent_encode(plan.name),
            plan.create,
            policy_.call_timeout,
            &stop
        );
        if (made) {
            return text_at(*made, {"Id"});
        }
        Error& error = made.error();
        error.reason = reason_of_create_error(error);
        if (error.reason == ErrorReason::NameTaken && attempt < attempts) {
            NL_TRY(std::string same, resolve_name_conflict(plan, task, stop));
            if (!same.empty()) {
                return same;
            }
            std::this_thread::sleep_for(std::chrono::nanoseconds(pause.ns));
            pause = kCreateBackoff.after(pause);
            continue;
        }
        // A retry may succeed if the image was just removed or another node still has the volume.
        if (error.code == ErrorCode::NotFound || error.reason == ErrorReason::DuplicateMount) {
            error.code = ErrorCode::Unavailable;
        }
        error.message = "Failed to create container: " + error.message;
        return std::unexpected(std::move(error));
    }
}

/// Resolves a name conflict. Returns the existing container's ID if it belongs to this task
/// instance. Otherwise, removes it and returns "".
Result<std::string> Containers::resolve_name_conflict(
    const ContainerPlan& plan, const client::TaskId& task, const EngineCancel& stop
) {
    const auto there = engine_.call(
        "GET", "/containers/" + percent_encode(plan.name) + "/json", {}, policy_.call_timeout, &stop
    );
    if (!there) {
        return std::string();
    }
    std::string id = text_at(*there, {"Id"});
    if (text_at(*there, {"Config", "Labels", kInstanceLabel}) == task.str()) {
        // An earlier agent created it and exited before recording it.
        return id;
    }
    if (text_at(*there, {"Config", "Labels", kAllocLabel}).empty()) {
        return fail(
            ErrorCode::Conflict,
            "Failed to create container: the name {} is used by a container that Nomad does not "
            "manage",
            plan.name
        );
    }
    remove(id);
    return std::string();
}

bool Containers::remove(const std::string& container) {
    {
        std::unique_lock lock(mutex_);
        if (!removing_.insert(container).second) {
            removed_.wait(lock, [&] { return !removing_.contains(container); });
            return false;
        }
    }
    const std::string path = "/containers/" + percent_encode(container);
    const auto requested =
        engine_.call("DELETE", path + "?force=true&v=true", {}, policy_.short_call_timeout);
    bool gone = requested || requested.error().code == ErrorCode::NotFound;
    if (!gone && requested.error().code == ErrorCode::Conflict) {
        // The engine is already removing it.
        const auto end = std::chrono::steady_clock::now() + kContainerRemovalTimeout;
        while (!gone && std::chrono::steady_clock::now() < end) {
            std::this_thread::sleep_for(kRemovalPollInterval);
            const auto left = engine_.call("GET", path + "/json", {}, policy_.short_call_timeout);
            gone = !left && left.error().code == ErrorCode::NotFound;
            // A stopped engine will never finish, and agent shutdown waits for this loop.
            if (!left && left.error().code == ErrorCode::Unavailable &&
                !engine_.call("GET", "/_ping", {}, policy_.short_call_timeout)) {
                break;
            }
        }
    }
    if (!gone) {
        io::log_warn(
            "drivers", "cannot remove container {}: {}", container, requested.error().message
        );
    }
    const std::scoped_lock lock(mutex_);
    removing_.erase(container);
    removed_.notify_all();
    return gone;
}

Result<void> Containers::remove_of_task(const client::TaskId& task, const EngineCancel& stop) {
    const std::string target = fmt::format(
        "/containers/json?all={:d}&filters={}",
        policy_.gc_container,
        label_filter(fmt::format("{}={}", kInstanceLabel, task.str()))
    );
    NL_TRY(const Value all, engine_.call("GET", target, {}, policy_.call_timeout, &stop));
    if (const Value::List* found = all.as_list()) {
        for (const Value& one : *found) {
            if (const std::string id = text_at(one, {"Id"}); !remove(id)) {
                return fail(ErrorCode::Unavailable, "container {} was not removed", id);
            }
        }
    }
    return {};
}

Result<std::string> Containers::find_running(const client::TaskId& task, const EngineCancel& stop)
    const {
    const std::string target = "/containers/json?filters=" +
                               label_filter(fmt::format("{}={}", kInstanceLabel, task.str()));
    NL_TRY(const Value all, engine_.call("GET", target, {}, policy_.call_timeout, &stop));
    const Value::List* found = all.as_list();
    if (found == nullptr || found->empty()) {
        return fail(ErrorCode::NotFound, "task \"{}\" is not running", task.task);
    }
    return text_at(found->front(), {"Id"});
}

bool Containers::has_oom_event(const std::string& container, const EngineCancel& stop) const {
    constexpr std::int64_t kSecond = seconds(1).ns;
    const std::int64_t until = (io::wall_now() + kOomEventDelay).unix_ns;
    const Value filters(Value::Map{
        {"container", Value::List{Value(container)}},
        {"event", Value::List{Value(std::string("oom"))}}
    });
    EngineRequest request;
    // Without `since`, only new events are sent. Containers are never restarted, so all events
    // belong to this run.
    request.target = fmt::format(
        "/events?since=1&until={}.{:09}&filters={}",
        until / kSecond,
        until % kSecond,
        percent_encode(wire::write_json(filters))
    );
    bool found = false;
    const auto read = [&](std::string_view bytes) {
        found = bytes.contains("\"oom\"");
        return !found;
    };
    static_cast<void>(engine_.stream(request, kEventsTimeout, read, &stop));
    return found;
}

void Containers::remove_dangling(
    const std::string& node, const Owners& owners, const EngineCancel& stop
) {
    // The list may include a container whose removal finishes during the request.
    const std::set<std::string> being_removed = [this] {
        const std::scoped_lock lock(mutex_);
        return removing_;
    }();
    // If exited containers are retained, only running ones count as orphans.
    const auto all = engine_.call(
        "GET",
        fmt::format(
            "/containers/json?all={}&filters={}",
            policy_.gc_container ? 1 : 0,
            label_filter(kNodeLabel)
        ),
        {},
        policy_.call_timeout,
        &stop
    );
    if (!all || all->as_list() == nullptr) {
        return;
    }
    const std::int64_t oldest =
        io::wall_now().unix_ns / 1'000'000'000 - policy_.gc_dangling_grace.ns / 1'000'000'000;
    for (const Value& one : *all->as_list()) {
        const std::string instance = text_at(one, {"Labels", kInstanceLabel});
        // A node that lost its data has a new ID but the same directory.
        const bool ours = text_at(one, {"Labels", kDirectoryLabel}) == directory_ ||
                          (!node.empty() && text_at(one, {"Labels", kNodeLabel}) == node);
        if (!ours || int_at(one, {"Created"}) > oldest) {
            continue;
        }
        const auto task = client::TaskId::parse(instance);
        const auto alloc = Uuid::parse(text_at(one, {"Labels", kAllocLabel}));
        const bool wanted = task ? owners.task(*task) : alloc && owners.network(*alloc);
        const std::string container = text_at(one, {"Id"});
        {
            const std::scoped_lock lock(mutex_);
            if (wanted || removing_.contains(container) || being_removed.contains(container)) {
                continue;
            }
        }
        io::log_warn(
            "drivers",
            "container {} of {} is orphaned{}",
            container.substr(0, 12),
            task ? "task " + instance : "a network",
            policy_.gc_dangling_dry_run ? "" : " and will be removed"
        );
        if (!policy_.gc_dangling_dry_run) {
            remove(container);
        }
    }
}

}  // namespace nl::drivers
