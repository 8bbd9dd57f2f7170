// Implements starting and recovering tasks for EngineDriver.

#include "base/percent_encoding.h"
#include "base/value_access.h"
#include "drivers/engine/advice.h"
#include "drivers/engine/container_data.h"
#include "drivers/engine/driver_task.h"
#include "drivers/engine/named_volumes.h"
#include "drivers/engine/options/container_network.h"
#include "drivers/engine/stop_record.h"
#include "drivers/files/closed_directory.h"
#include "drivers/fingerprint/slow.h"
#include "drivers/oci/oci_files.h"
#include "drivers/processes/cgroup_controllers.h"
#include "io/clock.h"
#include "io/files.h"
#include "io/log.h"
#include "model/allocation/unreleased_image.h"
#include "model/task_input.h"

#include <sys/stat.h>
#include <unistd.h>

namespace nl::drivers {
namespace {

/// An engine that runs under another account mounts the allocation's directories as that account.
Result<void> admit_rootless_engine(std::string_view endpoint, const client::TaskSpec& task) {
    constexpr std::string_view kScheme = "unix://";
    struct stat socket{};
    if (!endpoint.starts_with(kScheme) ||
        ::stat(std::string(endpoint.substr(kScheme.size())).c_str(), &socket) != 0 ||
        socket.st_uid == ::geteuid()) {
        return {};
    }
    return close_directory(task.task_dir.substr(0, task.task_dir.rfind('/')), {socket.st_uid});
}

bool may_help_to_retry(const Error& error) {
    return error.code == ErrorCode::Unavailable || error.code == ErrorCode::Timeout ||
           error.code == ErrorCode::Conflict;
}

}  // namespace

void EngineDriver::start(const client::TaskSpec& spec, Ticket ticket) {
    workers_.post([this, spec, ticket, starting = starting_.add(spec.id)] {
        run_start(spec, ticket);
    });
}

void EngineDriver::run_start(const client::TaskSpec& spec, Ticket ticket) {
    auto task = find(spec.id);
    const bool known = task != nullptr;
    if (!known) {
        auto made = make(spec);
        if (!made) {
            if (stop_.cancelled()) {
                return;
            }
            images_.release(spec.id.str(), io::now());
            task_networks_.leave(spec.id);
            cores_.remove(core_owner(spec.id));
            static_cast<void>(remove_bundle_tree(folder(spec.id)));
            const bool again = may_help_to_retry(made.error());
            tell({ticket, spec.id, client::StartFailed{std::move(made.error()), again}});
            return;
        }
        task = std::move(*made);
    }
    client::TaskHandle handle{spec.id, std::string(name()), 1, encode(task->kept), task->network};
    tell({ticket, spec.id, client::Started{std::move(handle), io::wall_now()}});
    if (!known) {
        const std::string initial_cpuset = task->initial_cpuset;
        adopt(std::move(task));
        // The container missed any core reservations that changed while it was starting.
        const auto [left, divided] = cores_.unreserved_cores();
        if (!policy_.disable_cpuset_management && initial_cpuset != (divided ? left : "")) {
            keep_to(left);
        }
        return;
    }
    const std::scoped_lock lock(task->mutex);
    if (task->ended) {
        tell({{}, spec.id, client::Exited{task->result}});
    }
}

/// Returns the image's ID, and makes the plan use it where the name could stand for another image.
Result<std::string> EngineDriver::acquire_image(
    const client::TaskSpec& spec, ContainerPlan& plan, const Images::Say& notify
) {
    const auto id_of = [this](const std::string& image) {
        const std::string target = "/images/" + percent_encode(image) + "/json";
        return text_at(
            engine_.call("GET", target, {}, policy_.call_timeout, &stop_).value_or(Value()), {"Id"}
        );
    };
    // The tag may have moved since this version was deployed. A node that lacks the image of that
    // time has its own copy under the tag. In the containerd image store, a digest is also an ID.
    const std::string named = plan.image;
    const bool has_digest = parse_image(named).digest;
    const auto label = plan.config.labels.find(kImageIdLabel);
    const bool has_label = label != plan.config.labels.end();
    const std::string digest = has_digest ? named.substr(named.find('@') + 1) : "";
    const std::string pin = has_label ? label->second : digest;
    std::string local = pin.starts_with("sha256:") ? id_of(pin) : "";
    const bool checks_login = has_digest && plan.force_pull && !has_label;
    if (checks_login && local.empty()) {
        local = id_of(named);
    }
    const PullGrants::User user{
        spec.namespace_, launching_job_id(spec.job_id), spec.id.str(), !plan.login.empty()
    };
    bool uses_local = !local.empty() && (!checks_login || grants_.allows(local, user));
    Result<std::string> acquired;
    if (!uses_local) {
        const bool must_pull =
            plan.load.empty() && (plan.force_pull || (user.has_own_login && id_of(named).empty()));
        acquired = images_.acquire(plan, user.task, notify, stop_);
        if (acquired && must_pull) {
            grants_.grant(*acquired, user);
        }
        // The registry could only have sent the same image again. But without a grant, an earlier
        // release may have pulled it with another job's login, which a token service would check.
        uses_local = !acquired && !local.empty() && !grants_.is_restricted(local) &&
                     reason_of_pull_error(acquired.error()) == ErrorReason::None;
    }
    if (uses_local) {
        plan.image = local;
        plan.force_pull = false;
        acquired = images_.acquire(plan, user.task, notify, stop_);
    }
    NL_TRY(std::string image, std::move(acquired));
    if (uses_local && image == pin) {
        images_.keep(image, named, stop_);
    } else if (has_label && image != pin) {
        const std::string target = "/images/" + percent_encode(image) + "/json";
        const auto details = engine_.call("GET", target, {}, policy_.call_timeout, &stop_);
        const bool is_unreleased =
            images_.has_known(pin) ||
            (details && images_.user_tag_time(*details) > WallTime{spec.job_submitted});
        notify(fmt::format(
            "This node lacks the image that this version was deployed with ({}), so the task runs "
            "what {} is now ({}){}",
            pin,
            named,
            image,
            is_unreleased ? model::kUnreleasedImagePhrase : ""
        ));
    }
    if (policy_.engine == Engine::Podman || uses_local) {
        // Podman's Docker-compatible API may resolve the name to a different image.
        Value::Map body = *plan.create.as_map();
        body["Image"] = image;
        plan.create = std::move(body);
    }
    return image;
}

/// NVIDIA's hook grants the cards behind systemd's back, so `systemctl daemon-reload` would revoke
/// them. It keeps the devices that the engine knows.
static Result<void> add_card_devices(
    const EnginePolicy& policy, const client::TaskSpec& task, ContainerPlan& plan
) {
    const auto cards = task.env.find("NVIDIA_VISIBLE_DEVICES");
    if (cards == task.env.end() || policy.engine != Engine::Docker) {
        return {};
    }
    NL_TRY(const std::vector<std::string> paths, nvidia_device_nodes(cards->second));
    Value::List& devices =
        *plan.create.as_map()->at("HostConfig").as_map()->at("Devices").as_list();
    for (const std::string& path : paths) {
        const bool is_listed = std::ranges::any_of(devices, [&](const Value& device) {
            return text_at(device, {"PathInContainer"}) == path;
        });
        if (!is_listed && io::exists(path)) {
            devices.emplace_back(Value::Map{
                {"PathOnHost", path}, {"PathInContainer", path}, {"CgroupPermissions", "rwm"}
            });
        }
    }
    return {};
}

Result<std::shared_ptr<EngineDriver::Task>> EngineDriver::make(const client::TaskSpec& spec) {
    open_to_image_user(spec);
    if (rootless_) {
        NL_TRY_VOID(admit_rootless_engine(policy_.endpoint, spec));
    }
    EnginePolicy policy = policy_;
    policy.api_minor = engine_.api_minor();
    policy.rootless = rootless_;
    {
        const std::scoped_lock lock(mutex_);
        // The first tasks can start before the engine has reported its details.
        const auto reported = details_.find(fmt::format("driver.{}.selinuxEnabled", name()));
        policy.selinux_enabled = details_.empty()
                                     ? io::exists("/sys/fs/selinux/enforce")
                                     : reported != details_.end() && reported->second == "true";
    }
    if (!spec.cores.empty()) {
        cores_.add(core_owner(spec.id), spec.cores);
    }
    if (const auto [left, divided] = cores_.unreserved_cores();
        divided && !policy_.disable_cpuset_management) {
        policy.shared_cores = left;
    }
    NL_TRY(ContainerPlan plan, plan_container(policy, spec, folder(spec.id)));
    NL_TRY_VOID(add_card_devices(policy, spec, plan));
    const auto notify = [this, id = spec.id](const std::string& message) {
        tell({{}, id, client::DriverMessage{message}});
    };
    NL_TRY(const std::string image, acquire_image(spec, plan, notify));
    NL_TRY_VOID(check_no_outside_writer(engine_, policy.call_timeout, stop_, spec, plan));
    const CreatedVolumeSetup volumes{
        engine_, containers_, policy, stop_, notify, directory_ + "/volume_manifests"
    };
    NL_TRY_VOID(prepare_created_volumes(volumes, spec, plan));
    const bool in_tasks_network = plan.config.network_mode == kTasksNetwork &&
                                  !joins_allocation(policy.engine, spec, plan.config);
    if (in_tasks_network) {
        NL_TRY_VOID(task_networks_.enter(spec.id));
    }
    // The task whose namespace it shares may still be starting, so the error is retryable. Newer
    // engines look up that container on create, and older ones on start.
    const auto failed = [&](Error error) {
        error.code = plan.partners.empty() ? error.code : ErrorCode::Unavailable;
        return std::unexpected(std::move(error));
    };
    auto created = containers_.create(plan, spec.id, stop_);
    if (!created) {
        return failed(std::move(created.error()));
    }
    const std::string container = std::move(*created);
    const auto finished = finish_created_volumes(volumes, spec, plan, container);
    std::optional<EngineStream> output;
    if (finished && !plan.tty && plan.config.labels.contains(model::kHeldOutputLabel)) {
        const std::string target =
            "/containers/" + container + "/attach?stream=1&stdout=1&stderr=1";
        // Without it, the client reads the log.
        if (auto attached =
                engine_.hijack({.method = "POST", .target = target}, policy_.call_timeout)) {
            output = std::move(*attached);
        }
    }
    auto started = finished ? start_container(container) : std::unexpected(finished.error());
    if (!started) {
        if (output) {
            ::close(output->fd);
        }
        if (!stop_.cancelled()) {
            containers_.remove(container);
        }
        return failed(std::move(started.error()));
    }
    auto task = std::make_shared<Task>();
    task->held_output = std::move(output);
    task->initial_cpuset = policy.shared_cores;
    task->network = network_of(*started, plan.config);
    task->kept = {
        .id = spec.id,
        .container = container,
        .image = image,
        .collect_logs = plan.collect_logs,
        .tty = plan.tty,
        .out_prefix = fmt::format("{}/{}.stdout", spec.logs_dir, spec.id.task),
        .err_prefix = fmt::format("{}/{}.stderr", spec.logs_dir, spec.id.task),
        .max_files = spec.log_max_files,
        .max_bytes = spec.log_max_file_bytes,
        .socket = policy_.socket_name,
        .cores = spec.cores,
        .in_tasks_network = in_tasks_network,
        .partners = std::move(plan.partners)
    };
    if (spec.stops_on_oom) {
        task->kept.oom_file = oom_file_of_container(int_at(*started, {"State", "Pid"}), container);
    }
    if (spec.is_batch && policy.engine == Engine::Docker) {
        task->kept.stop_signal = stop_signal_of(*started);
        // A shutdown may follow as soon as the start is reported.
        static_cast<void>(io::make_directories(folder(spec.id), 0711));
        record_stop_signals(*task);
    }
    return task;
}

/// Starts and then inspects the container, because addresses are assigned only at the start.
Result<Value> EngineDriver::start_container(const std::string& container) {
    const std::string path = "/containers/" + container;
    const auto started = engine_.call("POST", path + "/start", {}, policy_.call_timeout, &stop_);
    if (!started) {
        Error error = started.error();
        error.message =
            fmt::format("Failed to start container {}: {}", container, with_advice(error.message));
        return std::unexpected(std::move(error));
    }
    auto running = engine_.call("GET", path + "/json", {}, policy_.call_timeout, &stop_);
    // The container may already have exited and been removed, in which case it has no address.
    return running ? std::move(running) : Result<Value>(Value{});
}

void EngineDriver::recover(const client::TaskHandle& handle, Ticket ticket) {
    workers_.post([this, handle, ticket, starting = starting_.add(handle.id)] {
        run_recover(handle, ticket);
    });
}

void EngineDriver::run_recover(const client::TaskHandle& handle, Ticket ticket) {
    if (const auto known = find(handle.id)) {
        const std::scoped_lock lock(known->mutex);
        if (known->ended) {
            tell({ticket, handle.id, client::Exited{known->result}});
        } else {
            tell({ticket, handle.id, client::Recovered{handle}});
        }
        return;
    }
    auto kept = decode<Kept>(handle.state);
    if (!kept) {
        tell({ticket, handle.id, client::RecoverFailed{kept.error()}});
        return;
    }
    if (handle.state.empty()) {
        const auto container = containers_.find_running(handle.id, stop_);
        if (!container) {
            tell({ticket, handle.id, client::RecoverFailed{container.error()}});
            return;
        }
        auto task = std::make_shared<Task>();
        task->kept.id = handle.id;
        task->kept.container = *container;
        // The stop that follows the response must find the task.
        adopt(std::move(task));
        tell({ticket, handle.id, client::Recovered{handle}});
        return;
    }
    grants_.grant_recovered(kept->image, handle.id.str());
    // Containers survive a brief engine outage, so assume that the task is running unless the
    // engine returns NotFound.
    const auto there = engine_.call(
        "GET", "/containers/" + kept->container + "/json", {}, policy_.call_timeout, &stop_
    );
    if (!there && there.error().code == ErrorCode::NotFound) {
        tell({ticket, handle.id, client::RecoverFailed{there.error()}});
        return;
    }
    if (stop_.cancelled()) {
        return;
    }
    bool over = there && !flag_at(*there, {"State", "Running"});
    if (over && policy_.recover_stopped) {
        const auto started = start_container(kept->container);
        over = !started;
        if (!started) {
            io::log_warn("drivers", "{}", started.error().message);
        }
    }
    images_.note_use(kept->image, handle.id.str());
    if (kept->in_tasks_network) {
        task_networks_.note(handle.id);
    }
    if (!kept->cores.empty()) {
        cores_.add(core_owner(handle.id), kept->cores);
    }
    auto task = std::make_shared<Task>();
    task->kept = std::move(*kept);
    task->network = handle.network;
    if (!over) {
        tell({ticket, handle.id, client::Recovered{handle}});
    }
    // The exit is reported after the logs are drained.
    adopt(std::move(task));
}

}  // namespace nl::drivers
