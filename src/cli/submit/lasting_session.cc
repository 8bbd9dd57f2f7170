#include "cli/submit/lasting_session.h"

#include "cli/follow/log_relay.h"
#include "cli/requests/wait.h"
#include "drivers/programs/launcher.h"
#include "io/spawn.h"
#include "model/runs/node_faults.h"
#include "model/runs/submitter_notes.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <filesystem>

namespace nl::cli {
namespace {

/// A node reports a task's end within this time, even if it is busy.
constexpr Duration kTaskEndReportedWithin = seconds(20);
/// As long as the node waits for a renewal (drivers/programs/item_streams.cc).
constexpr Duration kLastingOutageMax = minutes(5);
constexpr Duration kSessionRenewalInterval = seconds(30);
/// This much input fits into the command's pipe, so it has arrived if the connection has lasted.
constexpr std::int64_t kDeliveredInputBytesMax = 32 << 10;
constexpr Duration kInputDeliveredWithin = seconds(2);
/// The node adds at most this much of its own to a log.
constexpr std::size_t kNodeRemarkBytesMax = 16U << 10;

/// Returns true if a whole log of this size ends where the node stops copying.
bool may_be_cut_off(std::size_t size) {
    return size >= launcher::kSessionCopyBytesMax &&
           size - launcher::kSessionCopyBytesMax < kNodeRemarkBytesMax;
}

std::unexpected<Error> output_was_cut_off() {
    return failure(
        "the connection has broken after more than {} MiB of output, so the rest is lost: let the "
        "command write to a file instead",
        launcher::kSessionCopyBytesMax >> 20
    );
}

/// Returns true if another program's standard output is this one's input, as in a pipeline. A pipe
/// that ssh or a library merely holds open usually never gets any data.
bool has_input_producer() {
    struct stat input{};
    if (::fstat(STDIN_FILENO, &input) != 0 || !S_ISFIFO(input.st_mode)) {
        return false;
    }
    std::error_code error;
    for (std::filesystem::directory_iterator process("/proc", error), end; process != end;
         process.increment(error)) {
        struct stat output{};
        if (::stat((process->path() / "fd/1").c_str(), &output) == 0 &&
            output.st_dev == input.st_dev && output.st_ino == input.st_ino) {
            return true;
        }
    }
    return false;
}

bool has_allocation_ended(Doc alloc) {
    const std::string status = alloc["ClientStatus"].text();
    return status == "complete" || status == "failed" || status == "lost";
}

/// `total` counts all bytes, and must outlive the result.
LogSink skipping_sink(std::size_t count, std::size_t& total, LogSink sink) {
    return [count, &total, sink = std::move(sink)](std::string_view bytes) mutable {
        total += bytes.size();
        const std::size_t skipped = std::min(count, bytes.size());
        count -= skipped;
        sink(bytes.substr(skipped));
    };
}

}  // namespace

Result<int> SessionLink::execute(
    const std::string& command, const TerminalAccess& terminal, ExecFlags flags
) {
    flags.escape = '\0';
    const Query query{
        {"task", "run"},
        {"tty", flags.tty ? "true" : "false"},
        {"command", command},
        {"namespace", api_->settings().namespace_}
    };
    return run_exec_session(
        *context_, terminal, api_path({"client", "allocation", alloc_, "exec"}), query, flags
    );
}

Result<void> SessionLink::attach(bool wants_terminal) {
    TerminalAccess terminal = system_terminal();
    terminal.read_available = [this, source = terminal.read_available] {
        std::optional<std::string> bytes = source();
        if (bytes) {
            input_bytes_ += std::ssize(*bytes);
        } else {
            input_ended_ = context_->env().now();
        }
        return bytes;
    };
    ExecFlags flags{.interactive = true, .tty = wants_terminal};
    flags.on_output = [this](bool is_error, std::size_t size) {
        received_.at(is_error ? 1 : 0) += size;
    };
    NL_TRY(
        lender_code_,
        execute(fmt::format("[\"{}\"]", model::kAttachCommand), terminal, std::move(flags))
    );
    return {};
}

Value SessionLink::wait_for_end(Duration timeout) {
    constexpr Duration kEndPollInterval = milliseconds(50);
    for (Wait wait(context_->env(), nullptr, {.timeout = timeout, .interval = kEndPollInterval});
         wait.next_round();) {
        if (Result<Value> alloc = api_->probe({"allocation", alloc_});
            alloc && has_allocation_ended(*alloc)) {
            return std::move(*alloc);
        }
    }
    return {};
}

bool SessionLink::can_start_again() {
    if (input_bytes_ > 0) {
        return false;
    }
    const Value alloc = wait_for_end(kTaskEndReportedWithin);
    return Doc(alloc)["ClientDescription"].text() == model::kRequeuedDescription;
}

Result<void> SessionLink::follow_to_end() {
    const Environment& env = context_->env();
    const Result<void> attached = attach(false);
    const WallTime detached = env.now();
    // The lender is killed both when its task ends and when its agent stops.
    if (attached && (lender_code_ == 0 || !wait_for_end(kTaskEndReportedWithin).is_null())) {
        return print_rest_of_logs();
    }
    if (std::ranges::max(received_) >= launcher::kSessionCopyBytesMax) {
        return output_was_cut_off();
    }
    const bool has_all_input = input_ended_ && input_bytes_ <= kDeliveredInputBytesMax &&
                               detached - *input_ended_ >= kInputDeliveredWithin;
    if (!env.in_is_terminal && !has_all_input && (input_bytes_ > 0 || has_input_producer())) {
        return failure(
            "the connection has broken while the command was reading its input, so the job ends: "
            "let it read a file instead"
        );
    }
    env.err("The connection to the job has broken. The job continues, but gets no more input.\n");
    NL_TRY_VOID(follow_logs());
    if (!env.in_is_terminal && !input_ended_ &&
        !system_terminal().read_available().value_or("").empty()) {
        return failure("the command did not get the input that came after the connection broke");
    }
    return {};
}

Result<void> SessionLink::follow_logs() {
    const Environment& env = context_->env();
    std::array<std::size_t, 2> sizes{};
    std::optional<LogRelay> relay;
    const std::string renewal = fmt::format("[\"{}\",\"renew\"]", model::kAttachCommand);
    WallTime renewed = env.now();
    Wait wait(env, nullptr, {.timeout = kLastingOutageMax, .interval = seconds(1)});
    while (wait.next_round()) {
        const Result<Value> alloc = api_->probe({"allocation", alloc_});
        // While the local agent is down, its socket is gone, and the relay would choose its port.
        if (alloc && !relay) {
            relay.emplace(
                *context_,
                api_->settings(),
                alloc_,
                "run",
                skipping_sink(received_[0], sizes[0], env.out),
                skipping_sink(received_[1], sizes[1], env.err)
            );
        }
        if (alloc && has_allocation_ended(*alloc)) {
            NL_TRY_VOID_OR(relay->finish(), "cannot read the command's output");
            return std::ranges::any_of(sizes, may_be_cut_off) ? output_was_cut_off()
                                                              : Result<void>();
        }
        if (alloc && env.now() - renewed >= kSessionRenewalInterval &&
            execute(renewal, system_terminal(), {.interactive = false})) {
            renewed = env.now();
            wait.extend();
        }
    }
    return failure(
        "the job's node has been unreachable for {}, so it ends the job",
        to_string(kLastingOutageMax)
    );
}

/// The node adds its own remarks there, such as of processes that it has killed.
Result<void> SessionLink::print_rest_of_logs() {
    const Environment& env = context_->env();
    for (const bool is_error : {false, true}) {
        const std::size_t offset = received_.at(is_error ? 1 : 0);
        if (offset >= launcher::kSessionCopyBytesMax || (!is_error && lender_code_ == 0)) {
            continue;
        }
        const Query query{
            {"task", "run"},
            {"type", is_error ? "stderr" : "stdout"},
            {"origin", "start"},
            {"offset", std::to_string(offset)},
            {"plain", "true"}
        };
        const ApiPath path{"client", "fs", "logs", alloc_};
        const std::string rest =
            for_display(expect_ok(api_->exchange("GET", path, query, ""))).body;
        (is_error ? env.err : env.out)(rest);
        if (lender_code_ != 0 && may_be_cut_off(offset + rest.size())) {
            return output_was_cut_off();
        }
    }
    return {};
}

JobGuard::JobGuard(const Context& context, std::int64_t number) {
    std::error_code error;
    const std::string self = std::filesystem::read_symlink("/proc/self/exe", error).string();
    std::array<int, 2> ends{};
    // Without the helper, the node still ends the job, but later.
    if (error || ::pipe2(ends.data(), O_CLOEXEC) != 0) {
        return;
    }
    const io::UniqueFd input(ends[0]);
    pipe_.reset(ends[1]);
    std::vector<std::string> arguments{
        "sh", "-c", R"(read -r line; exec "$@")", "sh", self, "slurm"
    };
    arguments.insert(arguments.end(), context.flag_words().begin(), context.flag_words().end());
    arguments.insert(arguments.end(), {"scancel", std::to_string(number)});
    io::SpawnOptions options;
    options.input = input.get();
    options.output = options.errors = io::SpawnOptions::kDevNull;
    options.close_other_fds = options.new_process_group = true;
    helper_ = io::spawn_process("/bin/sh", arguments, options).value_or(-1);
}

JobGuard::~JobGuard() {
    if (helper_ > 0) {
        ::kill(helper_, SIGKILL);
        io::wait_for_child(helper_);
    }
}

}  // namespace nl::cli
