#include "cli/follow/log_relay.h"

#include "cli/requests/wait.h"

#include <algorithm>
#include <chrono>

namespace nl::cli {
namespace {

/// A command that exits sooner than this is not followed, which saves two requests.
constexpr Duration kLogRelayStartDelay = milliseconds(100);
constexpr Duration kLogRelayRetryPause = milliseconds(500);
constexpr Duration kLogRelayFinishedWithin = seconds(5);

}  // namespace

LogRelay::LogRelay(
    const Context& context,
    const ApiSettings& where,
    const std::string& alloc,
    const std::string& task,
    LogSink out,
    LogSink err
)
    : context_(context),
      streams_{
          {{LogCursor({alloc, task, "stdout"}), std::move(out)},
           {LogCursor({alloc, task, "stderr"}), err ? std::move(err) : context.env().err}}
      } {
    for (Stream& stream : streams_) {
        auto api = context.open_api();
        if (!api) {
            stream.result = std::unexpected(api.error());
            continue;
        }
        stream.api = std::move(*api);
        stream.api->use_region(where.region);
        stream.api->use_namespace(where.namespace_);
        stream.thread = std::thread([this, own = &stream] { relay(*own); });
    }
}

LogRelay::~LogRelay() {
    enter(Phase::Abandoned);
}

Result<void> LogRelay::finish() {
    enter(Phase::Finishing);
    if (std::ranges::any_of(streams_, &LogCursor::has_gap, &Stream::cursor)) {
        return failure("a part is missing, because the node rotated the log faster than it was read"
        );
    }
    return streams_[0].result ? streams_[1].result : streams_[0].result;
}

void LogRelay::enter(Phase phase) {
    {
        const std::lock_guard lock(mutex_);
        phase_ = phase;
    }
    changed_.notify_all();
    for (Stream& stream : streams_) {
        if (stream.thread.joinable()) {
            stream.thread.join();
        }
    }
}

LogRelay::Phase LogRelay::phase_within(Duration time) {
    std::unique_lock lock(mutex_);
    changed_.wait_for(lock, std::chrono::nanoseconds(time.ns), [this] {
        return phase_ != Phase::Following;
    });
    return phase_;
}

void LogRelay::relay(Stream& stream) {
    Phase phase = phase_within(kLogRelayStartDelay);
    const auto copy = [&] {
        const auto write = [&](std::string_view bytes) {
            const std::lock_guard lock(mutex_);
            stream.sink(bytes);
        };
        stream.result = stream.cursor.copy_once(*stream.api, phase == Phase::Following, write, [&] {
            return phase_within({}) == phase;
        });
        return stream.result || stream.result.error().code == ErrorCode::PermissionDenied;
    };
    while (phase == Phase::Following) {
        // Whatever this misses is read once the task has exited.
        copy();
        phase = phase_within(kLogRelayRetryPause);
    }
    if (phase == Phase::Finishing) {
        retry_for(context_.env(), kLogRelayFinishedWithin, copy);
    }
}

}  // namespace nl::cli
