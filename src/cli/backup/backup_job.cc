#include "cli/backup/backup_job.h"

#include "api/backups/task_facts.h"
#include "base/strings.h"
#include "cli/follow/task_log.h"
#include "cli/runs/job_result.h"
#include "io/s3/s3_objects.h"

#include <utility>

namespace nl::cli {
namespace {

/// Most jobs end sooner, and then their log is read only once.
constexpr Duration kFirstProgressPoll = seconds(3);
constexpr std::int64_t kProgressTailBytes = 4096;

/// Those lines are of no use after the wait.
std::string without_waits(std::string_view output) {
    std::string out;
    while (!output.empty()) {
        const std::string_view line =
            output.substr(0, std::min(output.find('\n'), output.size() - 1) + 1);
        out += line.starts_with(io::kStoreWaitPrefix) ? "" : line;
        output.remove_prefix(line.size());
    }
    return out;
}

}  // namespace

std::string BackupProgress::poll(Doc allocations) {
    const Doc alloc = allocations.at(0);
    if (alloc["ClientStatus"].text() != "running") {
        return "";
    }
    // The main task has its group's name.
    std::string tail = log_tail_for_display(
        api_, {alloc["ID"].text(), alloc["TaskGroup"].text(), "stdout"}, kProgressTailBytes
    );
    if (const std::size_t at = tail.rfind(io::kStoreWaitPrefix); at != std::string::npos) {
        const std::string line = tail.substr(at, tail.find('\n', at) - at);
        if (std::exchange(last_wait_, line) != line) {
            context_.error("{}", line);
        }
    }
    return tail;
}

Result<int> follow_backup_job(Context& context, Api& api, Doc started) {
    const std::string job = started["JobID"].text();
    if (context.on("detach")) {
        context.line("Started job {}", job);
        return 0;
    }
    if (context.env().err_is_terminal) {
        context.error("Waiting for job {}, which continues if this command is interrupted", job);
    }
    // The command has more to print, which must not bury this warning.
    Environment env = context.env();
    env.out = [&context](std::string_view all) {
        const std::string shown = without_waits(all);
        const std::string_view text = shown;
        const std::size_t at = text.find(api::kSkippedArchivesWarning);
        const bool is_held = at != std::string_view::npos && text.ends_with('\n');
        context.env().out(is_held ? text.substr(0, at) : text);
        if (is_held) {
            context.warn_last(std::string(strings::trim(text.substr(at))));
        }
    };
    NL_TRY(Context follower, context.routed("job status", context.general_words(), &env));
    BackupProgress progress(context, api);
    const WallTime first_poll = env.now() + kFirstProgressPoll;
    return wait_for_result(follower, api, job, started["EvalID"].text(), [&](Doc allocations) {
        if (env.now() >= first_poll) {
            progress.poll(allocations);
        }
    });
}

}  // namespace nl::cli
