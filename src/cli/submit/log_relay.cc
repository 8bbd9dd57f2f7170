#include "cli/submit/log_relay.h"

#include "cli/alloc/frames.h"

#include <algorithm>
#include <chrono>

namespace nl::cli {
namespace {

/// A command that exits sooner than this is not followed, which saves two requests.
constexpr Duration kLogRelayStartDelay = milliseconds(100);
constexpr Duration kLogRelayRetryPause = milliseconds(500);
constexpr int kLogRelayFinalTries = 10;

}  // namespace

LogRelay::LogRelay(const Context& context, std::string alloc, std::string task)
    : context_(context), alloc_(std::move(alloc)), task_(std::move(task)) {
    streams_[0].type = "stdout";
    streams_[1].type = "stderr";
    for (Stream& stream : streams_) {
        auto api = context.open_api();
        if (!api) {
            stream.result = std::unexpected(api.error());
            continue;
        }
        stream.api = std::move(*api);
        stream.thread = std::thread([this, own = &stream] { relay(*own); });
    }
}

LogRelay::~LogRelay() {
    enter(Phase::Abandoned);
}

Result<void> LogRelay::finish() {
    enter(Phase::Finishing);
    if (std::ranges::any_of(streams_, &Stream::has_gap)) {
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
    while (phase == Phase::Following) {
        // Whatever this misses is read once the task has exited.
        static_cast<void>(copy(stream, phase));
        phase = phase_within(kLogRelayRetryPause);
    }
    for (int tries = 1; phase == Phase::Finishing; ++tries) {
        stream.result = copy(stream, phase);
        if (stream.result || stream.result.error().code == ErrorCode::PermissionDenied ||
            tries == kLogRelayFinalTries) {
            return;
        }
        context_.env().sleep(kLogRelayRetryPause);
    }
}

Result<void> LogRelay::copy(Stream& stream, Phase phase) {
    const auto& write = &stream == streams_.data() ? context_.env().out : context_.env().err;
    const std::int64_t start = stream.has_rotated ? 0 : stream.offset;
    // The file and the offset that this response has reached.
    std::optional<std::int64_t> file;
    std::int64_t offset = start;
    bool must_reread = false;
    FrameReader reader([&](const Frame& frame) {
        if (frame.data.empty()) {
            return true;
        }
        const std::int64_t number =
            parse_integer(frame.file.substr(frame.file.rfind('.') + 1)).value_or(0);
        stream.has_rotated = stream.has_rotated || number > 0;
        must_reread = !file && start > 0 && number > 0;
        if (must_reread) {
            return false;
        }
        if (number > stream.file) {
            stream.has_gap = stream.has_gap || !file || number != *file + 1;
            stream.file = number;
            stream.offset = 0;
        }
        offset = (file.value_or(number) == number ? offset : 0) + std::ssize(frame.data);
        file = number;
        if (number == stream.file && offset > stream.offset) {
            const auto fresh = static_cast<std::size_t>(
                std::min(offset - stream.offset, std::int64_t{std::ssize(frame.data)})
            );
            const std::lock_guard lock(mutex_);
            write(std::string_view(frame.data).substr(frame.data.size() - fresh));
            stream.offset = offset;
        }
        return true;
    });
    const Query query{
        {"task", task_},
        {"type", stream.type},
        {"follow", phase == Phase::Following ? "true" : "false"},
        {"origin", "start"},
        {"offset", std::to_string(start)},
    };
    NL_TRY_VOID(stream.api->stream(
        {"client", "fs", "logs", alloc_},
        query,
        [&](std::string_view bytes) { return reader.feed(bytes) && phase_within({}) == phase; }
    ));
    // The next try starts at the oldest file.
    return must_reread ? failure("the log was rotated") : reader.status();
}

}  // namespace nl::cli
