// `top`: the overview in a terminal. Its keys run this program's other commands, so that logs,
// restarts and shells behave as they do when they are typed.
#include "cli/alloc/terminal.h"
#include "cli/context.h"
#include "cli/output/one_line.h"
#include "cli/top/top_feed.h"
#include "cli/top/top_screen.h"
#include "io/spawn.h"

#include <poll.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <cstring>

namespace nl::cli {
namespace {

using Words = std::vector<std::string>;

constexpr int kKeyWaitMs = 100;
constexpr Duration kIntervalMin = milliseconds(200);
constexpr int kBySignal = 128;
constexpr int kPageEntries = 10;
/// The line width when the output is not a terminal.
constexpr int kPlainColumns = 160;
constexpr std::string_view kTopKeys =
    "j/k move  enter status  l logs  r restart  s shell  c/m by cpu/memory  q quit";

volatile std::sig_atomic_t top_should_exit = 0;

/// Switches to the terminal's alternate screen, with the cursor and wrapping off, for this object's
/// lifetime.
class FullScreen {
public:
    FullScreen(const Ui& ui, const TerminalAccess& terminal) : ui_(ui), raw_(terminal.raw_mode()) {
        ui_.raw("\x1b[?1049h\x1b[?25l\x1b[?7l");
    }
    FullScreen(const FullScreen&) = delete;
    FullScreen& operator=(const FullScreen&) = delete;
    ~FullScreen() { ui_.raw("\x1b[?7h\x1b[?25h\x1b[?1049l"); }

private:
    const Ui& ui_;
    std::shared_ptr<void> raw_;
};

/// Returns pending input: empty after a short timeout, or nullopt if the terminal is closed.
std::optional<std::string> typed_keys(const TerminalAccess& terminal) {
    pollfd input{.fd = STDIN_FILENO, .events = POLLIN, .revents = 0};
    ::poll(&input, 1, kKeyWaitMs);
    return top_should_exit != 0 ? std::nullopt : terminal.read_available();
}

/// Takes one key off the front: a byte, or a control sequence such as an arrow's (ECMA-48).
std::string_view take_key(std::string_view& keys) {
    std::size_t length = 1;
    if (keys.starts_with("\x1b[") || keys.starts_with("\x1bO")) {
        const auto* const last =
            std::find_if(keys.begin() + 2, keys.end(), [](char c) { return c >= '@'; });
        length = std::min(static_cast<std::size_t>(last - keys.begin()) + 1, keys.size());
    }
    const std::string_view key = keys.substr(0, length);
    keys.remove_prefix(length);
    return key;
}

/// Runs this program as a child on the same terminal, and returns its shell-style exit code. Ctrl-C
/// stops the child but not `top`.
Result<int> run_child_command(const std::string& program, Words args) {
    args.insert(args.begin(), program);
    // A handler, unlike SIG_IGN, is not inherited.
    const auto before = std::signal(SIGINT, [](int) {});
    const auto child = io::spawn_process("/proc/self/exe", args);
    const int exit_code = child ? io::wait_for_child(*child) : 0;
    std::signal(SIGINT, before);
    if (!child) {
        return failure("cannot run {}: {}", program, std::strerror(child.error()));
    }
    return exit_code;
}

class Top {
public:
    Top(Context& context, Api& api, const TopResponses& first) : context_(context), api_(api) {
        take(first);
    }

    int run(std::unique_ptr<Api> own, Duration every) {
        for (const int number : {SIGTERM, SIGHUP, SIGINT}) {
            std::signal(number, [](int) { top_should_exit = 1; });
        }
        TopFeed feed(std::move(own), every);
        full_.emplace(context_.ui(), terminal_);
        for (bool goes_on = true; goes_on;) {
            if (auto responses = feed.take(); responses && *responses) {
                take(**responses);
            } else if (responses) {
                query_error_ = responses->error().message;
            }
            draw();
            const auto typed = typed_keys(terminal_);
            goes_on = typed.has_value();
            for (std::string_view keys = goes_on ? std::string_view(*typed) : "";
                 goes_on && !keys.empty();) {
                goes_on = on_key(take_key(keys));
            }
        }
        // Restore the terminal before waiting for the last request.
        full_.reset();
        for (const int number : {SIGTERM, SIGHUP, SIGINT}) {
            std::signal(number, SIG_DFL);
        }
        return 0;
    }

private:
    void take(const TopResponses& responses) {
        screen_.update(responses);
        last_response_ = context_.env().now();
        query_error_.clear();
        is_stale_ = true;
    }

    std::string footer(std::size_t width) const {
        const Ui& ui = context_.ui();
        if (to_restart_) {
            return ui.yellow(one_line(
                fmt::format(
                    "Restart all allocations of {}, one after another? [y/N]", to_restart_->name
                ),
                width
            ));
        }
        if (!note_.empty()) {
            return ui.yellow(one_line(note_, width));
        }
        if (!query_error_.empty()) {
            return ui.red(one_line(
                fmt::format(
                    "As of {}; retrying: {}",
                    time_distance(last_response_, context_.env().now()),
                    query_error_
                ),
                width
            ));
        }
        return one_line(kTopKeys, width);
    }

    void draw() {
        TerminalSize size = terminal_.size();
        size = size.rows > 0 && size.columns > 0 ? size : TerminalSize{24, 80};
        const WallTime now = context_.env().now();
        if (!is_stale_ && size == size_ && now < drawn_ + seconds(1)) {
            return;
        }
        is_stale_ = false;
        size_ = size;
        drawn_ = now;
        std::string text = "\x1b[H";
        for (const std::string& line :
             screen_.lines(context_.ui(), {std::max(size.rows - 1, 1), size.columns}, now)) {
            text += "\x1b[2K" + line + "\r\n";
        }
        text += fmt::format(
            "\x1b[J\x1b[{};1H{}", size.rows, footer(static_cast<std::size_t>(size.columns))
        );
        context_.ui().raw(text);
    }

    /// Handles a key. Returns false to quit.
    bool on_key(std::string_view key) {
        is_stale_ = true;
        note_.clear();
        if (const auto job = std::exchange(to_restart_, std::nullopt)) {
            if (key == "y") {
                leave_for(
                    *job, {"job", "restart"}, {"-yes", "-on-error=fail", "--", job->id}, true
                );
            }
        } else if (key == "q" || key == "\x03") {
            return false;
        } else if (key == "j" || key == "\x1b[B" || key == "\x1bOB") {
            screen_.move(1);
        } else if (key == "k" || key == "\x1b[A" || key == "\x1bOA") {
            screen_.move(-1);
        } else if (key == "\x1b[6~" || key == "\x1b[5~") {
            screen_.move(key == "\x1b[6~" ? kPageEntries : -kPageEntries);
        } else if (key == "c" || key == "m") {
            screen_.order_by(key == "c" ? TopScreen::Order::Cpu : TopScreen::Order::Memory);
        } else if (screen_.selected() != nullptr && std::string_view("\r\nlrs").contains(key)) {
            // Pin the selection so that the user returns to the same entry.
            screen_.move(0);
            act(key.front(), TopEntry(*screen_.selected()));
        }
        return true;
    }

    void act(char key, const TopEntry& entry) {
        const bool is_node = entry.kind == "node";
        if (entry.kind == "link") {
            leave_for(entry, {"network", "status"}, {"--", entry.id}, true);
        } else if (entry.kind == "volume") {
            leave_for(entry, {"volume", "status"}, {"--", entry.id}, true);
        } else if (entry.kind == "machine") {
            leave_for(
                entry, {"node", "status"}, {"--", entry.id.substr(0, entry.id.find('/'))}, true
            );
        } else if (entry.kind == "backup" || entry.kind == "certificate") {
            note_ = "Follow the help under this problem.";
        } else if (entry.kind == "server" || entry.kind == "cluster") {
            leave_for(entry, {"server", "members"}, {}, true);
        } else if (entry.kind == "operation") {
            note_ = "Run the command that started it again to follow it.";
        } else if (key == '\r' || key == '\n') {
            leave_for(entry, {entry.kind, "status"}, {"--", entry.id}, true);
        } else if (is_node && key == 'l') {
            leave_for(entry, {"monitor"}, {"-node-id=" + entry.id}, true);
        } else if (is_node) {
            note_ = "Select a job to restart it or open a shell.";
        } else if (key == 'r') {
            to_restart_ = entry;
        } else if (const auto task = task_of(entry, key == 's'); !task) {
            note_ = task.error().message;
        } else if (key == 'l') {
            leave_for(
                entry,
                {"alloc", "logs"},
                {"-f", "-both", "-n=50", "-task=" + task->second, task->first},
                true
            );
        } else {
            leave_for(
                entry, {"alloc", "exec"}, {"-task=" + task->second, task->first, "/bin/sh"}, false
            );
        }
    }

    /// Returns the allocation and task that the verdict refers to, or else the newest ones.
    Result<std::pair<std::string, std::string>> task_of(const TopEntry& job, bool must_run) {
        const Doc verdict(job.verdict);
        const std::pair blamed{verdict["AllocID"].text(), verdict["Task"].text()};
        if (!must_run && !blamed.second.empty()) {
            return blamed;
        }
        const Query of_job{{"namespace", job.namespace_}};
        Query newest = of_job;
        newest.emplace_back("per_page", "1");
        const Value runs = api_.get_for_display({"job", job.id, "runs"}, newest);
        const std::string id = Doc(runs).at(0)["ID"].text_or(job.id);
        NL_TRY(const Value allocs, api_.get_newest_first({"job", id, "allocations"}, of_job));
        std::pair<std::string, std::string> best;
        int best_score = 0;
        for (const Doc alloc : Doc(allocs).list()) {
            for (const auto& [name, task] : alloc["TaskStates"].map()) {
                const std::pair found{alloc["ID"].text(), name};
                const bool runs_now = Doc(task)["State"].text() == "running";
                const int score = runs_now ? (found == blamed ? 3 : 2) : (must_run ? 0 : 1);
                if (score > best_score) {
                    best_score = score;
                    best = found;
                }
            }
        }
        if (best_score == 0) {
            return failure("No task of {} {}.", job.name, must_run ? "runs" : "has started");
        }
        return best;
    }

    /// Hands the screen to a command. With `is_read`, its output remains until a key is pressed.
    void leave_for(const TopEntry& entry, Words command, const Words& rest, bool is_read) {
        full_.reset();
        context_.line(
            "\n$ {} {} {}",
            context_.program(),
            join(command, " "),
            one_line(join(rest, " "), kPlainColumns)
        );
        std::ranges::copy(context_.general_words(), std::back_inserter(command));
        if (!entry.namespace_.empty()) {
            command.push_back("-namespace=" + entry.namespace_);
        }
        std::ranges::copy(rest, std::back_inserter(command));
        const Result<int> code = run_child_command(context_.program(), std::move(command));
        if (!code) {
            note_ = code.error().message;
        } else if (*code != kBySignal + SIGINT && (is_read || *code != 0)) {
            const auto raw = terminal_.raw_mode();
            context_.ui().raw("\r\nPress a key to go back.\r\n");
            while (typed_keys(terminal_) == "") {
            }
        }
        full_.emplace(context_.ui(), terminal_);
    }

    Context& context_;
    Api& api_;
    TerminalAccess terminal_ = system_terminal();
    std::optional<FullScreen> full_;
    TopScreen screen_;
    /// The time of the last successful query, and the current error.
    WallTime last_response_;
    std::string query_error_;
    /// A message in response to the last key.
    std::string note_;
    /// The job whose restart is awaiting confirmation.
    std::optional<TopEntry> to_restart_;
    /// The state of the last drawing.
    bool is_stale_ = true;
    TerminalSize size_;
    WallTime drawn_;
};

Result<int> run_top(Context& context, Api& api) {
    const Duration every = context.flags().duration("interval");
    if (every < kIntervalMin) {
        return context.usage_error(
            fmt::format("-interval must be at least {}", to_string(kIntervalMin))
        );
    }
    if (api.settings().namespace_.empty()) {
        api.use_namespace("*");
    }
    NL_TRY_OR(const TopResponses first, fetch_top_data(api), "Error querying the overview");
    const Environment& env = context.env();
    if (context.on("once") || !env.out_is_terminal || !env.in_is_terminal) {
        TopScreen screen;
        screen.update(first);
        const int columns = env.out_is_terminal ? system_terminal().size().columns : 0;
        context.ui().line(join(
            screen.lines(context.ui(), {0, columns > 0 ? columns : kPlainColumns}, env.now()), "\n"
        ));
        return 0;
    }
    NL_TRY(std::unique_ptr<Api> own, context.open_api());
    own->use_namespace(api.settings().namespace_);
    return Top(context, api, first).run(std::move(own), every);
}

}  // namespace

void add_top_commands(Registry& registry) {
    registry.add("top", "Show a live view of problems and resource usage", run_top)
        .help(
            "Shows what needs attention, with the reason, the task's last error line and a "
            "suggested fix. Then lists jobs and nodes by CPU or memory usage, compared with their "
            "reservations. It shows all namespaces unless you select one.\n\n"
            "Keys: j, k and the arrows move the selection; enter shows the status; l follows the "
            "logs until Ctrl-C; r restarts the job after confirmation; s opens a shell in its "
            "task; c and m sort by CPU and memory; q quits."
        )
        .example("top")
        .example("top -once -namespace shop")
        .bool_flag(
            "once", "Print once and exit. This is the default if the output is not a terminal."
        )
        .duration_flag("interval", "The time between refreshes.", "2s");
}

}  // namespace nl::cli
