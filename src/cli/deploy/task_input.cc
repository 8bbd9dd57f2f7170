#include "cli/deploy/task_input.h"

#include "cli/alloc/exec_session.h"
#include "cli/deploy/engine_query.h"
#include "cli/submit/stop_on_interrupt.h"
#include "model/task_input.h"

#include <poll.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

namespace nl::cli {
namespace {

/// Only Docker can connect to a task's standard input. Elsewhere, both sides make the same FIFO.
constexpr const char* kMakeInputFifo =
    R"(f="$NOMAD_TASK_DIR/.stdin"; mkfifo -m 600 "$f" 2>/dev/null; [ -p "$f" ] || exit 127; )";
/// The exit codes of a program that could not be run.
constexpr int kNotExecutable = 126;
constexpr int kNotFound = 127;
constexpr Duration kSilentInputCheckInterval = seconds(1);

bool has_task_ended(Api& api, const std::string& alloc, Doc task) {
    const Result<Value> found = api.probe({"allocation", alloc});
    return found && Doc(*found)["TaskStates"][task["Name"].text()]["State"].text() == "dead";
}

bool is_docker_task(Doc task) {
    return task["Driver"].text() == "docker";
}

void add_label(Value& task, const char* label) {
    Value::Map labels = driver_map_option(task, "labels");
    labels[label] = "true";
    member_object(task, "Config")["labels"] = Value::List(1, Value(std::move(labels)));
}

}  // namespace

bool has_standard_input() {
    struct stat input{};
    if (::fstat(STDIN_FILENO, &input) != 0) {
        return false;
    }
    if (S_ISREG(input.st_mode)) {
        return input.st_size > 0 && ::lseek(STDIN_FILENO, 0, SEEK_CUR) == 0;
    }
    pollfd state{STDIN_FILENO, POLLRDHUP, 0};
    int waiting = 0;
    return (S_ISFIFO(input.st_mode) || S_ISSOCK(input.st_mode)) &&
           (::poll(&state, 1, 0) == 0 ||
            (::ioctl(STDIN_FILENO, FIONREAD, &waiting) == 0 && waiting > 0));
}

bool hold_task_output(Value& task) {
    if (!is_docker_task(task)) {
        return false;
    }
    add_label(task, model::kHeldOutputLabel);
    // A terminal would change the data, and would not pass the end of the input on.
    member_object(task, "Config").erase("tty");
    return true;
}

Result<bool> receive_task_output(
    const Context& context, const std::string& ns, const std::string& alloc, const std::string& task
) {
    bool has_begun = false;
    // The session sends nothing, but the end of its input would detach it from the container.
    const TerminalAccess silent{.read_available = [] { return std::optional(std::string()); }};
    const auto code = run_exec_session(
        context,
        silent,
        api_path({"client", "allocation", alloc, "exec"}),
        {{"task", task},
         {"namespace", ns},
         {"tty", "false"},
         {"command",
          write_json(Value::List(1, Value(model::kTaskOutputCommand)), JsonStyle::Compact)}},
        {.on_output = [&](bool, std::size_t) { has_begun = true; }}
    );
    if (!code && has_begun) {
        return failure_of(code.error(), "the command's output is incomplete");
    }
    return code && *code == 0;
}

void open_task_input(Value& task) {
    const Value source = task;
    Value::Map& config = member_object(task, "Config");
    if (is_docker_task(source)) {
        add_label(task, model::kInputOnceLabel);
        config["interactive"] = true;
        // A client that loads a dump must reach its service by that service's name, as in Compose.
        if (const auto hosts = config.find("extra_hosts");
            hosts != config.end() && hosts->second.as_list() != nullptr) {
            std::erase_if(*hosts->second.as_list(), [](Doc host) {
                return host.text().ends_with(":${NOMAD_PRIVATE_IP}");
            });
        }
        return;
    }
    Value::List arguments{
        "-c",
        std::string(kMakeInputFifo) + R"(exec "$@" < "$f")",
        "sh",
        Doc(source)["Config"]["command"].text()
    };
    const Value::List& own = Doc(source)["Config"]["args"].list();
    arguments.insert(arguments.end(), own.begin(), own.end());
    config["command"] = "/bin/sh";
    config["args"] = std::move(arguments);
}

std::optional<InputFailure> send_task_input(
    const Context& context, Api& api, const std::string& alloc, Doc task
) {
    const Value::List command =
        is_docker_task(task)
            ? Value::List(1, Value(model::kTaskInputCommand))
            : Value::List{"/bin/sh", "-c", std::string(kMakeInputFifo) + R"(exec cat > "$f")"};
    bool has_read = false;
    TerminalAccess input = system_terminal();
    WallTime last_activity = context.env().now();
    input.read_available = [&, read = input.read_available]() -> std::optional<std::string> {
        std::optional<std::string> bytes = read();
        has_read = has_read || (bytes && !bytes->empty());
        // An interrupted command must be killed before it can take a part for its whole input.
        if (StopOnInterrupt::has_signal()) {
            bytes = "";
        }
        const bool is_silent = bytes && bytes->empty();
        if (is_silent && context.env().now() - last_activity < kSilentInputCheckInterval) {
            return bytes;
        }
        last_activity = context.env().now();
        // Docker keeps the session open after the container's exit, until the input ends.
        return is_silent && has_task_ended(api, alloc, task) ? std::nullopt : bytes;
    };
    const auto code = run_exec_session(
        context,
        input,
        api_path({"client", "allocation", alloc, "exec"}),
        {{"task", task["Name"].text()},
         {"namespace", api.settings().namespace_},
         {"tty", "false"},
         {"command", write_json(command, JsonStyle::Compact)}},
        {}
    );
    if (!code) {
        return InputFailure{code.error().message, has_read};
    }
    // Any other code means that the command has stopped reading, which is its own decision.
    if (*code == kNotExecutable || *code == kNotFound) {
        return InputFailure{"the task lacks /bin/sh, mkfifo or cat"};
    }
    return std::nullopt;
}

}  // namespace nl::cli
