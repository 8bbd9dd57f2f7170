#include "cli/submit/item_errors.h"

#include "base/strings.h"
#include "cli/deploy/deploy_output.h"
#include "cli/flags.h"
#include "cli/follow/task_log.h"
#include "cli/submit/item_files.h"
#include "drivers/programs/error_file_note.h"

#include <filesystem>
#include <optional>

namespace nl::cli {
namespace {

/// The node could not run the command, and its log says why.
constexpr int kItemExitNotStarted = 125;

/// A name such as /dev/stdout means another file in this process than in an item.
bool is_own_output(const std::string& path) {
    std::error_code ignored;
    return std::filesystem::equivalent(path, "/dev/stdout", ignored) ||
           std::filesystem::equivalent(path, "/dev/stderr", ignored);
}

/// Returns the size of the file of -stderr when the attempt began, if that is known.
std::optional<std::int64_t> earlier_error_bytes(const model::JobItem& item, std::string_view log) {
    const std::size_t note = log.rfind(launcher::kErrorFileNote);
    if (note == std::string_view::npos) {
        const bool is_first = item.attempts <= 1 && item.job_version == 0;
        return is_first ? std::optional<std::int64_t>(0) : std::nullopt;
    }
    const std::string_view begin = launcher::kEarlierErrorsBegin;
    const std::string_view end = launcher::kEarlierErrorsEnd;
    std::string_view line = strings::split(log.substr(note), "\n").front();
    if (!line.ends_with(end) || !line.contains(begin)) {
        return 0;
    }
    line.remove_suffix(end.size());
    return parse_integer(line.substr(line.rfind(begin) + begin.size())).value_or(0);
}

}  // namespace

std::string error_log_tail(Api& api, const model::TaskGroup& group, const model::JobItem& item) {
    const TaskLog log{item.alloc_id.str(), group.tasks.front().name, "stderr"};
    return log_tail_for_display(api, log, kErrorTailBytes);
}

std::string last_error_line(
    const model::Submission& submission,
    const model::TaskGroup& group,
    const model::JobItem& item,
    const std::string& log_tail
) {
    std::string tail;
    if (const auto earlier = earlier_error_bytes(item, log_tail);
        earlier && !submission.stderr_file.empty() && item.exit_code != kItemExitNotStarted) {
        const std::string input =
            Doc(group.each).at(static_cast<std::size_t>(item.index)).text_or(item.input);
        const std::string path = item_file_path(submission, submission.stderr_file, item, input);
        if (!is_own_output(path)) {
            static_cast<void>(copy_item_file(
                submission,
                path,
                {.bytes_max = kErrorTailBytes, .earlier_size = *earlier},
                [&](std::string_view bytes) { tail += bytes; }
            ));
        }
    }
    // The log names the file.
    return std::string(strings::trim(last_lines(strings::trim(tail).empty() ? log_tail : tail, 1)));
}

}  // namespace nl::cli
