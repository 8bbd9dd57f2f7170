#include "agent/publishing/balancer_client.h"

#include "agent/publishing/balancer_process.h"
#include "io/clock.h"
#include "io/files.h"
#include "io/log.h"
#include "io/spawn.h"

#include <fcntl.h>
#include <sys/socket.h>

#include <array>
#include <chrono>
#include <csignal>
#include <cstring>
#include <utility>

namespace nl::agent {
namespace {

constexpr Duration kBalancerRetryInterval = seconds(3);

}  // namespace

BalancerClient::BalancerClient(std::string directory, BalancerSetup setup)
    : directory_(std::move(directory)), setup_(std::move(setup)) {}

Result<BalancerResponse> BalancerClient::start() {
    const std::lock_guard lock(mutex_);
    NL_TRY(BalancerResponse response, try_to_spawn());
    state_ = response.inherited;
    return response;
}

std::optional<BalancerResponse> BalancerClient::take_restart() {
    const std::lock_guard lock(mutex_);
    return std::exchange(restart_, std::nullopt);
}

Result<BalancerResponse> BalancerClient::try_to_spawn() {
    if (io::now() < retry_at_) {
        return std::unexpected(start_error_);
    }
    auto response = spawn();
    if (!response) {
        start_error_ = response.error();
        retry_at_ = io::now() + kBalancerRetryInterval;
        // The retries do the waiting from now on, without holding the lock.
        setup_.bind_timeout = {};
    }
    return response;
}

Result<BalancerResponse> BalancerClient::spawn() {
    NL_TRY_VOID(io::make_directories(directory_, 0700));
    const auto failure = [](int error) {
        return fail(
            ErrorCode::Unavailable, "cannot start the load balancer: {}", std::strerror(error)
        );
    };
    std::array<int, 2> ends{};
    if (::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends.data()) != 0) {
        return failure(errno);
    }
    LocalChannel channel{io::UniqueFd(ends[0])};
    io::UniqueFd input(ends[1]);
    const std::string log_path = directory_ + "/balancer.log";
    const io::UniqueFd log(::open(log_path.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600)
    );
    io::SpawnOptions options;
    // The rest of the agent's environment may hold secrets.
    options.environment.emplace();
    for (const char* name : {"LD_LIBRARY_PATH", "PATH"}) {
        if (const char* value = std::getenv(name)) {
            options.environment->push_back(fmt::format("{}={}", name, value));
        }
    }
    options.input = input.get();
    options.output = options.errors = log ? log.get() : io::SpawnOptions::kDevNull;
    options.close_other_fds = true;
    const auto pid =
        io::spawn_process("/proc/self/exe", {"nomad-lite", kBalancerProcess, directory_}, options);
    if (!pid) {
        return failure(pid.error());
    }
    input.reset();
    pid_ = *pid;
    channel_ = std::move(channel);
    return call({.setup = setup_, .update = state_});
}

Result<BalancerResponse> BalancerClient::call(const BalancerRequest& request) {
    auto response = [&]() -> Result<BalancerResponse> {
        NL_TRY_VOID(channel_.send(encode(request)));
        NL_TRY(const Bytes message, channel_.receive());
        return decode<BalancerResponse>(message);
    }();
    if (!response) {
        reap();
        return fail(
            ErrorCode::Unavailable,
            "the load balancer failed ({}); see {}/balancer.log",
            response.error().message,
            directory_
        );
    }
    if (!response->error.empty()) {
        reap();
        return fail(ErrorCode::Unavailable, "{}", response->error);
    }
    for (const std::string& warning : response->warnings) {
        io::log_warn("publish", "{}", warning);
    }
    return response;
}

void BalancerClient::reap() {
    channel_ = {};
    if (pid_ > 0) {
        ::kill(pid_, SIGKILL);
        io::wait_for_child(std::exchange(pid_, 0));
    }
}

Result<BalancerResponse> BalancerClient::update(BalancerState changes) {
    const std::lock_guard lock(mutex_);
    if (changes.table) {
        state_.table = changes.table;
    }
    if (changes.certificates) {
        apply_certificate_update(state_.certificates, *changes.certificates);
    }
    if (channel_) {
        if (auto response = call({.update = std::move(changes)})) {
            return response;
        }
    }
    NL_TRY(BalancerResponse response, try_to_spawn());
    io::log_warn(
        "publish", "restarted the load balancer after a failure; see {}/balancer.log", directory_
    );
    restart_ = response;
    return response;
}

std::vector<EncodedMetric> BalancerClient::metrics() {
    const std::unique_lock lock(mutex_, std::chrono::system_clock::now() + std::chrono::seconds(1));
    if (!lock || !channel_) {
        return {};
    }
    return call({.wants_metrics = true}).value_or(BalancerResponse{}).metrics;
}

void BalancerClient::stop() {
    const std::lock_guard lock(mutex_);
    if (channel_ && call({.stop = true})) {
        // This returns when the process has exited.
        static_cast<void>(channel_.receive());
        reap();
    }
}

}  // namespace nl::agent
