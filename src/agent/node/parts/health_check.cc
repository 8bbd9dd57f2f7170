#include "agent/node/parts/health_check.h"

#include "base/percent_encoding.h"
#include "base/strings.h"
#include "io/clock.h"
#include "io/spawn.h"
#include "io/unique_fd.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <csignal>
#include <cstring>
#include <utility>

namespace nl::agent {
namespace {

constexpr std::size_t kCheckOutputBytes = 4096;
constexpr std::size_t kCheckReasonBytes = 200;
/// A pipe holds no more than this.
constexpr int kCheckReadsPerPoll = 16;
constexpr int kCheckPollMs = 50;

/// Keeps the end of what the pipe has now. Returns false once it is closed.
bool read_check_output(int pipe, std::string& tail) {
    std::array<char, kCheckOutputBytes> chunk{};
    for (int reads = 0; reads < kCheckReadsPerPoll; ++reads) {
        const ssize_t size = ::read(pipe, chunk.data(), chunk.size());
        if (size <= 0) {
            return size < 0;
        }
        tail.append(chunk.data(), static_cast<std::size_t>(size));
        tail.erase(0, tail.size() - std::min(tail.size(), kCheckOutputBytes));
    }
    return true;
}

/// Terminals and the web interface show the result.
std::string last_line_of_check(std::string_view output) {
    output = strings::trim(output);
    output.remove_prefix(output.rfind('\n') + 1);
    if (output.size() > kCheckReasonBytes) {
        output = output.substr(0, strings::character_start(output, kCheckReasonBytes));
    }
    std::string line = strings::is_utf8(output) ? std::string(output) : percent_encode(output);
    std::ranges::replace_if(line, [](unsigned char c) { return c < ' '; }, ' ');
    // A condition's reason ends at the first full stop.
    return strings::replace_all(strings::trim(line, " ."), ". ", "; ");
}

}  // namespace

Result<HealthCheck::Options> HealthCheck::read_options(const StringMap& client_options) {
    Options out;
    for (const auto& [key, value] : client_options) {
        if (key == "health_check.program") {
            out.program = value;
        } else if (key == "health_check.interval" || key == "health_check.timeout") {
            Duration& time = key.ends_with("interval") ? out.interval : out.timeout;
            time = parse_duration(value).value_or(Duration{});
            if (time < seconds(1) || !client_options.contains("health_check.program")) {
                return fail(
                    ErrorCode::InvalidArgument,
                    "the client option {} needs health_check.program, and a duration of at least "
                    "\"1s\", got \"{}\"",
                    key,
                    value
                );
            }
        }
    }
    if (!out.program.empty() && !out.program.starts_with('/')) {
        return fail(
            ErrorCode::InvalidArgument,
            "the client option health_check.program must be an absolute path, got \"{}\"",
            out.program
        );
    }
    return out;
}

model::NodeProblem HealthCheck::pending() {
    return {model::kHealthCheckProblem, "The health check has not finished its first run."};
}

void HealthCheck::start() {
    loop_.start();
    loop_.run_at(io::now(), [this] { check(); });
}

void HealthCheck::stop() {
    is_stopping_ = true;
    loop_.stop();
}

void HealthCheck::check() {
    const std::string reason = run_program();
    if (is_stopping_) {
        return;
    }
    std::optional<model::NodeProblem> problem;
    if (!reason.empty()) {
        problem = model::NodeProblem{
            .name = model::kHealthCheckProblem,
            .message = fmt::format(
                "The health check fails: {}. The node takes no new batch work until it passes.",
                reason
            ),
            .fix = "sudo " + options_.program,
            .is_error = true
        };
    }
    report_(std::move(problem));
    loop_.run_at(io::now() + options_.interval, [this] { check(); });
}

std::string HealthCheck::run_program() {
    const std::string hangs =
        fmt::format("it has not ended within {}", to_string(options_.timeout));
    if (unreaped_ != 0 && ::waitpid(unreaped_, nullptr, WNOHANG) == 0) {
        return hangs;
    }
    unreaped_ = 0;
    std::array<int, 2> ends{-1, -1};
    if (::pipe2(ends.data(), O_CLOEXEC) != 0) {
        return fmt::format("it cannot be started ({})", std::strerror(errno));
    }
    io::UniqueFd output(ends[0]);
    ::fcntl(output.get(), F_SETFL, O_NONBLOCK);
    const auto child = io::spawn_process(
        options_.program,
        {options_.program},
        {.input = io::SpawnOptions::kDevNull,
         .output = ends[1],
         .errors = ends[1],
         .close_other_fds = true,
         .new_process_group = true}
    );
    ::close(ends[1]);
    if (!child) {
        return fmt::format("it cannot be started ({})", std::strerror(child.error()));
    }
    std::string tail;
    int status = 0;
    bool has_exited = false;
    for (const Instant end = io::now() + options_.timeout;
         !has_exited && !is_stopping_ && io::now() < end;) {
        pollfd readable{.fd = output.get(), .events = POLLIN, .revents = 0};
        ::poll(&readable, 1, kCheckPollMs);
        has_exited = ::waitpid(*child, &status, WNOHANG) == *child;
        if (output && !read_check_output(output.get(), tail)) {
            output = io::UniqueFd();
        }
    }
    const std::string line = last_line_of_check(tail);
    if (!has_exited) {
        ::kill(-*child, SIGKILL);
        unreaped_ = *child;
        return line.empty() ? hangs : fmt::format("{}, after: {}", hangs, line);
    }
    const int code = io::shell_exit_code(status);
    return code == 0 ? "" : line.empty() ? fmt::format("it exited with code {}", code) : line;
}

}  // namespace nl::agent
