#include "cli/submit/item_session.h"

#include "base/shell_quote.h"
#include "cli/follow/task_log.h"
#include "cli/requests/decode.h"
#include "cli/requests/wait.h"
#include "cli/submit/item_watcher.h"
#include "cli/submit/lasting_session.h"
#include "cli/submit/stop_on_interrupt.h"
#include "cli/submit/submitted_job.h"
#include "cli/submit/submitter_environment.h"
#include "model/allocation/alloc_list_stub.h"

#include <filesystem>

namespace nl::cli {
namespace {

constexpr std::int64_t kSessionLogBytes = 2000;
/// The node gives a command 30 seconds after its session has ended.
constexpr Duration kSessionEndTimeout = seconds(45);
/// How often a session moves on from nodes that cannot prove to share the job's directory.
constexpr int kSessionAttemptsMax = 20;

struct SessionMode {
    bool wants_terminal{};
    bool outlasts_connection{};
    int attempts_max{};
    std::function<void()> on_start{};
};

/// Returns the allocation whose task has started, or "" if the job has ended first.
Result<std::string> wait_for_session_task(Api& api, ItemWatcher& watcher, const std::string& id) {
    while (true) {
        NL_TRY(const model::JobItems counts, watcher.next());
        if (counts.have_ended()) {
            return "";
        }
        if (counts.running == 0) {
            continue;
        }
        NL_TRY(
            const auto allocs,
            decode_rows<model::AllocListStub>(api.get({"job", id, "allocations"}))
        );
        for (const model::AllocListStub& alloc : allocs) {
            const auto task = alloc.task_states.find("run");
            if (task != alloc.task_states.end() && task->second.state == "running" &&
                alloc.desired_status == model::AllocDesiredStatus::Run) {
                return alloc.id.str();
            }
        }
    }
}

/// Returns false if the job goes on, as after its node has put it back into the queue.
Result<bool> wait_for_session_end(const Context& context, ItemWatcher& watcher) {
    const WallTime deadline = context.env().now() + kSessionEndTimeout;
    while (context.env().now() < deadline) {
        NL_TRY(const model::JobItems counts, watcher.next());
        if (counts.have_ended() || counts.waiting > 0) {
            return counts.have_ended();
        }
    }
    return false;
}

Result<int> follow_session(
    const Context& context, Api& api, const Value& job, const SessionMode& mode
) {
    const std::string id = Doc(job)["ID"].text();
    ItemWatcher watcher(context, api, id, [&](const std::string& line) {
        context.env().err(line + "\n");
    });
    for (int attempt = 1; attempt <= mode.attempts_max; ++attempt) {
        NL_TRY(const std::string alloc, wait_for_session_task(api, watcher, id));
        if (alloc.empty()) {
            break;
        }
        if (attempt == 1) {
            mode.on_start();
        }
        SessionLink link(context, api, alloc);
        if (mode.outlasts_connection) {
            NL_TRY_VOID_OR(link.follow_to_end(), "{}", id);
        } else {
            // Whatever the command exits with, some of its input or output may be missing.
            NL_TRY_VOID_OR(
                link.attach(mode.wants_terminal),
                "The connection to {} has ended, and the job ends with it",
                id
            );
        }
        if (attempt < mode.attempts_max && link.can_start_again()) {
            continue;
        }
        NL_TRY(const bool has_ended, wait_for_session_end(context, watcher));
        if (!mode.outlasts_connection) {
            // Only the node writes there, such as of processes that it has killed.
            context.env().err(log_tail_for_display(api, {alloc, "run", "stderr"}, kSessionLogBytes)
            );
        }
        if (!has_ended) {
            return failure(
                "{} was interrupted, and its session cannot continue: start it again", id
            );
        }
        break;
    }
    NL_TRY(const SubmittedJob submitted, submitted_job_of(job));
    return exit_code_of_session(context, api, submitted);
}

Result<int> run_job_shell(Context& context) {
    const Result<ItemLimits> limits = read_item_limits(context);
    if (!limits) {
        return context.usage_error(limits.error().message);
    }
    HereOptions options{
        .command = context.arguments(),
        .environment = current_environment(context),
        .limits = *limits,
        .nodes = context.flags().list("node"),
        .waits = true,
        .has_session = true
    };
    if (options.command.empty()) {
        const std::string shell = context.env().variable("SHELL").value_or("");
        options.command = {shell.empty() ? "/bin/sh" : shell};
    }
    // A lone program needs no shell around it, which would hide that it is itself a shell.
    options.is_literal = options.command.size() == 1 && !options.command[0].empty() &&
                         shell_word(options.command[0]) == options.command[0];
    std::error_code error;
    options.directory = std::filesystem::current_path(error);
    if (error) {
        return failure("cannot read the current directory: {}", error.message());
    }
    NL_TRY(Api* const api, context.api());
    NL_TRY(HereRequest request, prepare_here_job(context, *api, options));
    return run_item_session(
        context,
        *api,
        std::move(request),
        context.env().in_is_terminal && context.env().out_is_terminal
    );
}

}  // namespace

Result<int> run_item_session(
    const Context& context,
    Api& api,
    HereRequest request,
    bool wants_terminal,
    const std::function<void(std::int64_t)>& on_start
) {
    const bool outlasts_connection = request.outlasts_session;
    // Without a declared directory, a node that lacks it is unlikely to get it later.
    const int attempts_max = request.proof.empty() ? 1 : kSessionAttemptsMax;
    const Value job = request.job;
    const std::string id = Doc(job)["ID"].text();
    StopOnInterrupt interrupt(true);
    NL_TRY_OR(
        const model::JobRegisterResponse reply,
        register_here_job(api, std::move(request)),
        "Error submitting job"
    );
    interrupt.watch(context, id);
    if (!reply.warnings.empty()) {
        context.ui().warn(reply.warnings);
    }
    std::optional<JobGuard> guard;
    if (outlasts_connection) {
        guard.emplace(context, reply.number);
    }
    const auto announce = [&] {
        if (on_start) {
            on_start(reply.number);
        }
    };
    const Result<int> code = follow_session(
        context, api, job, {wants_terminal, outlasts_connection, attempts_max, announce}
    );
    if (code) {
        return code;
    }
    // If this fails, the node ends the job, because no session arrives or remains.
    // A job that outlasts its session would run on for minutes, so the servers get time to return.
    const auto stop = [&] { return api.remove({"job", id}); };
    const Result<Value> stopped =
        outlasts_connection ? retry_for(context.env(), kFailoverTimeout, stop) : stop();
    if (code.error().code == ErrorCode::ResourceExhausted && stopped) {
        const std::string& message = code.error().message;
        context.error(
            "No node can run this, so nothing stays in the queue.{}",
            message.substr(std::min(message.find('\n'), message.size()))
        );
        return kSubmitExitUnplaced;
    }
    return code;
}

void add_job_shell_command(Registry& registry) {
    registry.add("job shell", "Work in a shell with cores and GPUs from the queue", run_job_shell)
        .usage("[options] [--] [<command> [<argument>...]]")
        .arguments(0, kManyArguments, "a command")
        .runs_a_program()
        .misuse(2)
        .help(
            "Waits in the queue, and then runs your shell or the command as you, in this directory "
            "and environment, within the given limits. It has your terminal, or your pipes if you "
            "redirect its input or output.\n\n"
            "It returns the command's exit code, 124 after the time limit, 137 if it ran out of "
            "memory, 2 if no node can run it, and 3 if it was stopped. The job ends when you exit, "
            "and within a minute if your terminal disappears."
        )
        .example("job shell -gpus 1 -time 2h")
        .example("job shell -cpus 4 -memory 16G -- python")
        .text_flag("cpus", "The number of cores, or a fraction such as 0.1. Defaults to 1.")
        .integer_flag("gpus", "The number of GPUs.")
        .text_flag("memory", "The memory limit, such as 4G. Defaults to the share of its cores.")
        .duration_flag("time", "The time limit, such as 2h.")
        .list_flag("node", "Run on this node, which must share the directory.");
}

}  // namespace nl::cli
