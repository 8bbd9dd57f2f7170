#include "cli/follow/task_log.h"

#include "cli/alloc/frames.h"
#include "cli/flags.h"
#include "cli/requests/wait.h"

#include <algorithm>

namespace nl::cli {
namespace {

constexpr Duration kLogReconnectPause = milliseconds(500);

ApiPath path_of_log(const TaskLog& log) {
    return {"client", "fs", "logs", log.alloc};
}

}  // namespace

Result<std::string> read_task_log(Api& api, const TaskLog& log) {
    return api.get_text(
        path_of_log(log), {{"task", log.task}, {"type", log.type}, {"plain", "true"}}
    );
}

std::string log_tail_for_display(Api& api, const TaskLog& log, std::int64_t bytes) {
    const Query query{
        {"task", log.task},
        {"type", log.type},
        {"origin", "end"},
        {"offset", std::to_string(bytes)},
        {"plain", "true"}
    };
    return for_display(expect_ok(api.exchange("GET", path_of_log(log), query, ""))).body;
}

Result<void> LogCursor::copy(const Environment& env, Api& api, bool follows, const LogSink& sink) {
    Result<void> result;
    bool was_connected = false;
    Wait wait(env, nullptr, {.timeout = kFailoverTimeout, .interval = kLogReconnectPause});
    while (wait.next_round()) {
        const auto before = std::pair(file_, offset_);
        const WallTime started = env.now();
        bool is_connected = false;
        result = copy_once(api, follows, sink, [&] { return is_connected = true; });
        was_connected = was_connected || is_connected;
        // Until a node has found the new leader, the servers report it as not found.
        const bool may_pass =
            !result && (is_temporary(result.error()) ||
                        (was_connected && result.error().code == ErrorCode::NotFound));
        if (!may_pass || (!was_connected && wait.elapsed() >= kReadRetriedFor)) {
            break;
        }
        const bool has_lasted = is_connected && env.now() - started > kReadRetriedFor;
        if (has_lasted || before != std::pair(file_, offset_)) {
            wait.extend();
        }
    }
    return result;
}

Result<void> LogCursor::copy_once(
    Api& api, bool follows, const LogSink& sink, const std::function<bool()>& continues
) {
    const std::int64_t start = has_rotated_ ? 0 : offset_;
    // The file and the offset that this response has reached.
    std::optional<std::int64_t> file;
    std::int64_t offset = start;
    bool must_reread = false;
    FrameReader reader([&](const Frame& frame) {
        if (frame.data.empty()) {
            return true;
        }
        const std::int64_t size = std::ssize(frame.data);
        const std::int64_t number =
            parse_integer(frame.file.substr(frame.file.rfind('.') + 1)).value_or(0);
        if (std::exchange(from_end_, std::nullopt)) {
            file_ = number;
            offset = offset_ = std::max<std::int64_t>(frame.offset - size, 0);
        }
        has_rotated_ = has_rotated_ || number > 0;
        must_reread = !file && start > 0 && number > 0;
        if (must_reread) {
            return false;
        }
        if (number > file_) {
            has_gap_ = has_gap_ || !file || number != *file + 1;
            file_ = number;
            offset_ = 0;
        }
        offset = (file.value_or(number) == number ? offset : 0) + size;
        file = number;
        if (number == file_ && offset > offset_) {
            const auto seen = static_cast<std::size_t>(size - std::min(offset - offset_, size));
            sink(std::string_view(frame.data).substr(seen));
            offset_ = offset;
        }
        return true;
    });
    const Query query{
        {"task", log_.task},
        {"type", log_.type},
        {"follow", follows ? "true" : "false"},
        {"plain", "false"},
        {"origin", from_end_ ? "end" : "start"},
        {"offset", std::to_string(from_end_.value_or(start))},
    };
    NL_TRY_VOID(api.stream(path_of_log(log_), query, [&](std::string_view bytes) {
        return reader.feed(bytes) && continues();
    }));
    // The next try starts at the oldest file.
    return must_reread ? fail(ErrorCode::Aborted, "the log was rotated") : reader.status();
}

}  // namespace nl::cli
