#include "cli/follow/failure.h"

#include "cli/follow/observe.h"
#include "outcome/task_failures.h"

namespace nl::cli {
namespace {

void keep_earlier(std::optional<TaskFailure>& first, std::optional<TaskFailure> other) {
    if (other && (!first || other->time < first->time)) {
        first = std::move(other);
    }
}

}  // namespace

std::string event_text(Doc event) {
    for (const char* key :
         {"DisplayMessage",
          "Message",
          "DriverError",
          "ValidationError",
          "SetupError",
          "DownloadError",
          "KillError",
          "KillReason",
          "RestartReason",
          "DriverMessage"}) {
        if (std::string text = event[key].text(); !text.empty()) {
            return text;
        }
    }
    const std::string type = event["Type"].text();
    if (type == "Received") {
        return "Task received by client";
    }
    if (type == "Started") {
        return "Task started by client";
    }
    if (type == "Terminated") {
        const std::int64_t signal = event["Signal"].integer();
        return fmt::format(
            "Exit Code: {}{}",
            event["ExitCode"].integer(),
            signal == 0 ? "" : fmt::format(", Signal: {}", signal)
        );
    }
    if (type == "Restarting") {
        return fmt::format(
            "Task restarting in {}", to_string(Duration{event["StartDelay"].integer()})
        );
    }
    if (type == "Killing") {
        return "Sent interrupt";
    }
    if (type == "Killed") {
        return "Task successfully killed";
    }
    return "";
}

std::optional<TaskFailure> first_failure(Doc allocation) {
    const outcome::Allocation observed = observe_allocation(allocation);
    const auto first = outcome::first_failure(observed);
    if (!first) {
        return std::nullopt;
    }
    return TaskFailure{observed.id, first->task->name, first->text(), first->event->time};
}

std::optional<TaskFailure> first_failure(const Value::List& allocations) {
    std::optional<TaskFailure> first;
    for (const Value& item : allocations) {
        keep_earlier(first, first_failure(Doc(item)));
    }
    return first;
}

void print_task_failure(const Context& context, const TaskFailure& failure) {
    const std::string id = short_id(failure.allocation, IdLength::Short);
    std::string more = fmt::format("{} alloc status {}", context.program(), id);
    // A task that never ran has no logs.
    if (failure.text.starts_with("Terminated")) {
        more += fmt::format(", {} alloc logs -stderr {} {}", context.program(), id, failure.task);
    }
    context.error(
        "The first failure was of task \"{}\" in allocation {}: {}\nMore: {}",
        failure.task,
        id,
        failure.text,
        more
    );
}

}  // namespace nl::cli
