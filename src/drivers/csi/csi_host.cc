#include "drivers/csi/csi_host.h"

#include "base/error_reason.h"
#include "drivers/csi/csi_messages.h"
#include "drivers/files/task_paths.h"
#include "io/files.h"
#include "io/grpc/raw_client.h"
#include "io/unique_fd.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstdio>
#include <filesystem>
#include <thread>
#include <utility>

namespace nl::drivers {
namespace {

using protocol::CsiMethod;

constexpr std::size_t kCsiProbeThreads = 4;
constexpr std::size_t kCsiCallThreads = 64;
constexpr Duration kCsiProbeTimeout = seconds(5);
/// The number of attempts for a call that the plugin did not accept. The delay doubles each time.
constexpr int kCsiAttempts = 3;
constexpr std::chrono::milliseconds kCsiFirstWait{100};
/// How many parent directories of a staging or target path belong to the volume or allocation.
constexpr int kCsiOwnParents = 2;

std::string csi_parent_directory(const std::string& path) {
    return path.substr(0, path.rfind('/'));
}

/// Returns the path as it appears in the mount table. The last component is not resolved, because
/// accessing it may hang.
std::string canonical_mount_path(const std::string& path) {
    std::error_code failed;
    const auto above = std::filesystem::canonical(csi_parent_directory(path), failed);
    return failed ? path : above.string() + path.substr(path.rfind('/'));
}

bool is_csi_mount_point(const std::string& path) {
    const std::string real = canonical_mount_path(path);
    return std::ranges::count(mounts_below(real), real) > 0;
}

Result<void> check_csi_mount(const std::string& path) {
    if (!is_csi_mount_point(path)) {
        return fail(ErrorCode::NotFound, "nothing is mounted at {}", path);
    }
    // Unlike stat, statfs bypasses the kernel's cache.
    struct statfs about{};
    if (statfs(path.c_str(), &about) != 0 && errno == ENOTCONN) {
        return fail(ErrorCode::Corruption, "{}", from_errno(path, ENOTCONN).error().message);
    }
    return {};
}

/// Removes a path after the plugin has reported it unmounted. Non-empty directories are kept.
Result<void> clear_csi_path(const std::string& path) {
    // The mount may be left from a replaced plugin, or from one that used another directory.
    if (is_csi_mount_point(path) && umount2(path.c_str(), UMOUNT_NOFOLLOW) != 0) {
        return from_errno("the plugin has left a mount at " + path, errno);
    }
    static_cast<void>(std::remove(path.c_str()));
    return {};
}

/// Without this check, the task could write to the node's local disk instead of the volume.
Result<void> check_published(const std::string& path) {
    std::error_code failed;
    if (is_csi_mount_point(path) ||
        (std::filesystem::exists(path, failed) && !std::filesystem::is_empty(path, failed))) {
        return {};
    }
    return fail(
        ErrorCode::FailedPrecondition,
        "the plugin reported success, but nothing is mounted at {}; a plugin in a container must "
        "be privileged and use its stage_publish_base_dir",
        path
    );
}

void remove_empty_parents(std::string path) {
    for (int i = 0; i < kCsiOwnParents; ++i) {
        path = csi_parent_directory(path);
        rmdir(path.c_str());
    }
}

Result<void> make_plugin_directories(const std::string& socket, const std::string& stage) {
    NL_TRY_VOID(io::make_directories(stage, 0700));
    NL_TRY_VOID(io::make_directories(csi_parent_directory(socket), 0700));
    // The plugin may run as any user. The parent directory keeps other tasks out.
    return make_dir(socket, 0777);
}

bool is_retryable_csi_error(ErrorCode code) {
    return code == ErrorCode::Unavailable || code == ErrorCode::ResourceExhausted ||
           code == ErrorCode::Aborted;
}

}  // namespace

CsiHost::CsiHost(std::function<void(client::CsiDone)> on_done)
    : on_done_(std::move(on_done)),
      directory_workers_("csi-folders", 1),
      probes_("csi-probes", kCsiProbeThreads),
      calls_("csi-calls", kCsiCallThreads) {}

void CsiHost::stop() {
    {
        const std::scoped_lock lock(mutex_);
        stopped_ = true;
        for (io::RawClient* client : active_clients_) {
            client->cancel();
        }
    }
    directory_workers_.stop();
    probes_.stop();
    calls_.stop();
}

void CsiHost::perform(client::CsiCall call) {
    const bool is_long = std::holds_alternative<client::CallPlugin>(call.work) ||
                         std::holds_alternative<client::CheckMount>(call.work);
    const bool probes = std::holds_alternative<client::ProbePlugin>(call.work);
    Workers& workers = is_long ? calls_ : probes ? probes_ : directory_workers_;
    workers.post([this, work = std::move(call)] {
        client::CsiDone done{.id = work.id, .result = {}};
        done.result = run(work, done);
        on_done_(std::move(done));
    });
}

Result<void> CsiHost::run(const client::CsiCall& call, client::CsiDone& done) {
    const std::string& directory = call.socket_directory;
    if (const auto* make = std::get_if<client::MakePluginDirectories>(&call.work)) {
        return make_plugin_directories(directory, make->stage_folder);
    }
    if (const auto* check = std::get_if<client::CheckMount>(&call.work)) {
        return check_csi_mount(check->path);
    }
    if (const auto* probe = std::get_if<client::ProbePlugin>(&call.work)) {
        const auto once = [&](const std::string& method, BytesView request) {
            return exchange(directory, method, request, kCsiProbeTimeout);
        };
        NL_TRY(done.info, probe_plugin(*probe, once));
    } else if (const auto* work = std::get_if<client::CallPlugin>(&call.work)) {
        NL_TRY(done.answer, ask(directory, *work));
    } else if (mounts_below(canonical_mount_path(directory)).empty()) {
        std::error_code ignored;
        std::filesystem::remove_all(directory, ignored);
    }
    return {};
}

Result<protocol::CsiAnswer> CsiHost::ask(
    const std::string& directory, const client::CallPlugin& work
) {
    const CsiMethod method = work.request.method;
    if (method == CsiMethod::NodeStageVolume || method == CsiMethod::NodePublishVolume) {
        // Never skip publishing: after an interruption, the mount may not be read-only yet.
        if (method == CsiMethod::NodeStageVolume && check_csi_mount(work.path)) {
            return protocol::CsiAnswer{};
        }
        // The plugin creates the last component of a target path.
        const bool stages = method == CsiMethod::NodeStageVolume;
        NL_TRY_VOID(io::make_directories(stages ? work.path : csi_parent_directory(work.path), 0700)
        );
    }
    const auto call_with_retry = [&](const std::string& name, BytesView request) {
        auto wait = kCsiFirstWait;
        for (int attempt = 1;; ++attempt, wait *= 2) {
            auto response = exchange(directory, name, request, protocol::kCsiCallTimeout);
            if (response || attempt == kCsiAttempts ||
                !is_retryable_csi_error(response.error().code)) {
                return response;
            }
            std::this_thread::sleep_for(wait);
        }
    };
    NL_TRY(auto response, call_plugin(work.request, call_with_retry));
    if (method == CsiMethod::NodeUnpublishVolume || method == CsiMethod::NodeUnstageVolume) {
        NL_TRY_VOID(clear_csi_path(work.path));
    }
    if (method == CsiMethod::NodePublishVolume) {
        NL_TRY_VOID(check_published(work.path));
    } else if (method == CsiMethod::NodeUnpublishVolume) {
        remove_empty_parents(work.path);
    } else if (method == CsiMethod::NodeUnstageVolume) {
        rmdir(csi_parent_directory(work.path).c_str());
    }
    return response;
}

Result<Bytes> CsiHost::exchange(
    const std::string& directory, const std::string& method, BytesView request, Duration timeout
) {
    // Connect through a directory descriptor, because socket paths have a length limit.
    const io::UniqueFd at(::open(directory.c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC));
    const std::string name(client::kCsiSocketName);
    struct stat about{};
    if (!at || fstatat(at.get(), name.c_str(), &about, AT_SYMLINK_NOFOLLOW) != 0 ||
        !S_ISSOCK(about.st_mode)) {
        return fail(
            ErrorCode::Unavailable, "the plugin has not created its socket {}/{}", directory, name
        );
    }
    const std::string socket = fmt::format("/proc/self/fd/{}/{}", at.get(), name);
    io::RawClient client(socket, {});
    {
        const std::scoped_lock lock(mutex_);
        if (stopped_) {
            return fail(ErrorCode::Cancelled, "the agent is stopping");
        }
        active_clients_.insert(&client);
    }
    auto response = client.call(method, request, timeout);
    {
        const std::scoped_lock lock(mutex_);
        active_clients_.erase(&client);
    }
    // gRPC's own messages would name the descriptor.
    const ErrorReason reason = response ? ErrorReason::None : response.error().reason;
    if (reason == ErrorReason::NoResponse) {
        return fail(ErrorCode::Timeout, "the plugin did not respond within {}", to_string(timeout));
    }
    if (reason == ErrorReason::CannotConnect) {
        return fail(ErrorCode::Unavailable, "the plugin is not listening on its socket");
    }
    return response;
}

void detach_mounts_below(const std::string& directory) {
    for (const std::string& point : mounts_below(canonical_mount_path(directory))) {
        umount2(point.c_str(), MNT_DETACH | UMOUNT_NOFOLLOW);
    }
}

}  // namespace nl::drivers
