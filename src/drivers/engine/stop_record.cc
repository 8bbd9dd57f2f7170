#include "drivers/engine/stop_record.h"

#include "base/percent_encoding.h"
#include "base/value_access.h"
#include "client/lifecycle/signals.h"
#include "drivers/oci/shim.h"
#include "io/clock.h"
#include "io/files.h"
#include "io/spawn.h"
#include "io/unique_fd.h"

#include <fcntl.h>
#include <sys/file.h>

#include <algorithm>
#include <charconv>
#include <csignal>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <mutex>
#include <thread>

namespace nl::drivers {
namespace {

/// The record has this byte for each signal of the agent, and another for each delivered signal.
constexpr char kStopSignalRequested = 'r';
constexpr Duration kStopEventsTimeout = seconds(10);
constexpr Duration kLastStopEventsTimeout = seconds(2);
constexpr std::chrono::milliseconds kStopRecordPollInterval{5};

}  // namespace

std::int64_t stop_signal_of(const Value& container) {
    const std::string name = text_at(container, {"Config", "StopSignal"});
    std::int64_t number = 0;
    const bool is_number =
        std::from_chars(name.data(), name.data() + name.size(), number).ec == std::errc();
    return is_number ? number : client::parse_signal(name).value_or(SIGTERM);
}

Result<void> StopRecord::follow(
    const EngineClient& engine, const std::string& container, std::int64_t signal
) const {
    const io::UniqueFd record(
        ::open(path().c_str(), O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0600)
    );
    if (!record) {
        return fail(ErrorCode::Unavailable, "{}: {}", path(), std::strerror(errno));
    }
    // The process inherits the lock, and holds it until it exits.
    if (::flock(record.get(), LOCK_EX | LOCK_NB) != 0) {
        return {};
    }
    EngineRequest request;
    request.target =
        "/events?filters=" +
        percent_encode(fmt::format(R"({{"container":["{}"],"event":["kill","die"]}})", container));
    const auto stream = engine.hijack(request, kStopEventsTimeout);
    if (!stream) {
        return {};
    }
    const io::UniqueFd events(stream->fd);
    const auto state =
        engine.call("GET", "/containers/" + container + "/json", {}, kStopEventsTimeout);
    // A connection with TLS cannot be handed to another process.
    if (stream->relay || !state || !flag_at(*state, {"State", "Running"})) {
        return {};
    }
    const std::string pid = std::to_string(int_at(*state, {"State", "Pid"}));
    const bool is_visible =
        io::read_file("/proc/" + pid + "/cgroup").value_or("").contains(container);
    // A program cannot be started while another thread writes it.
    static std::mutex mutex;
    const std::scoped_lock lock(mutex);
    NL_TRY(const std::string shim, install_shim(std::filesystem::path(directory_).parent_path()));
    const auto child = io::spawn_process(
        shim,
        {"nomad-lite-shim", "stops", std::to_string(signal), is_visible ? pid : "0"},
        {.environment = std::vector<std::string>(),
         .directory = "/",
         .input = events.get(),
         .output = record.get(),
         .errors = io::SpawnOptions::kDevNull,
         .close_other_fds = true,
         .new_process_group = true}
    );
    if (!child || io::wait_for_child(*child) != 0) {
        return fail(
            ErrorCode::Unavailable, "{}: {}", shim, std::strerror(child ? EAGAIN : child.error())
        );
    }
    return {};
}

void StopRecord::note_own_signal() const {
    std::ofstream(path(), std::ios::app) << kStopSignalRequested;
}

bool StopRecord::was_stopped_by_engine() const {
    const io::UniqueFd record(::open(path().c_str(), O_RDONLY | O_CLOEXEC));
    const Instant deadline = io::now() + kLastStopEventsTimeout;
    while (record && ::flock(record.get(), LOCK_SH | LOCK_NB) != 0 && io::now() < deadline) {
        std::this_thread::sleep_for(kStopRecordPollInterval);
    }
    const Bytes signals = io::read_file(path()).value_or("");
    const auto requested = std::ranges::count(signals, kStopSignalRequested);
    return std::ssize(signals) - requested > requested;
}

}  // namespace nl::drivers
