// operator raft info, logs, state and migrate-backend, operator client-state: what a stopped
// agent's data directory holds. They work on the files alone.
#include "agent/data_files.h"

#include "cli/commands.h"
#include "cli/context.h"

#include <utility>

namespace nl::cli {

namespace {

int raft_info(Context& context) {
    const auto found = agent::summarize_log(context.argument(0));
    if (!found) {
        return context.fail("failed to open raft logs: {}", found.error().message);
    }
    context.line("path:        {}", found->path);
    context.line("length:      {}", found->last.next() - found->first);
    context.line("first index: {}", found->first);
    context.line("last index:  {}", found->last);
    if (found->snapshot > Index()) {
        context.line("snapshot:    {}", found->snapshot);
    }
    return 0;
}

int raft_logs(Context& context) {
    const JsonStyle style = context.on("pretty") ? JsonStyle::Indented : JsonStyle::Compact;
    // One array, written as it is read: a log may be larger than memory.
    bool any = false;
    const auto done = agent::list_log(context.argument(0), [&](const Value& entry) {
        context.env().out((any ? ",\n" : "[\n") + write_json(entry, style));
        any = true;
        return true;
    });
    if (!done) {
        return context.fail("failed to access raft logs: {}", done.error().message);
    }
    context.env().out(any ? "\n]\n" : "[]\n");
    return 0;
}

int raft_state(Context& context) {
    auto state = agent::replay_log(context.argument(0), context.flags().integer("last-index"));
    if (!state) {
        return context.fail("failed to read raft state: {}", state.error().message);
    }
    context.ui().line(write_json(Value(std::move(*state)), JsonStyle::Indented));
    return 0;
}

/// There is one kind of log, and every server has it.
int raft_migrate(Context& context) {
    const auto found = agent::summarize_log(context.argument(0));
    if (!found) {
        return context.fail("Error opening the log: {}", found.error().message);
    }
    context.line("Nothing to migrate: the log at {} has the one form that there is.", found->path);
    return 0;
}

int client_state(Context& context) {
    const auto state = agent::list_client_state(context.argument(0));
    if (!state) {
        return context.fail("failed to read client state: {}", state.error().message);
    }
    context.ui().line(write_json(*state, JsonStyle::Indented));
    return 0;
}

Command data_file_command(
    std::string path, std::string synopsis, std::string help, int (*run)(Context&)
) {
    return {
        .path = std::move(path),
        .usage = "[options] <path to data dir>",
        .synopsis = std::move(synopsis),
        .help = std::move(help),
        .flags = {},
        .arguments = {.least = 1, .most = 1, .words = "one argument: <path>"},
        .run = run,
        .family = Family::Local,
    };
}

}  // namespace

std::vector<Command> data_file_commands() {
    Command logs = data_file_command(
        "operator raft logs",
        "List the entries of a stopped server's log",
        "Prints each entry's index, term, kind, time and size as JSON. The server must be "
        "stopped.\n\nExample:\n\n  $ nomad-lite operator raft logs /var/lib/nomad > logs.json",
        raft_logs
    );
    logs.flags = {{.name = "pretty", .kind = FlagKind::Bool, .help = "Indent the entries."}};
    Command state = data_file_command(
        "operator raft state",
        "Show the state of a stopped server",
        "Applies the log to the newest snapshot and prints the jobs, nodes, allocations and all "
        "else as JSON. The server must be stopped; nothing of it is changed.\n\n"
        "Example:\n\n  $ nomad-lite operator raft state /var/lib/nomad > state.json",
        raft_state
    );
    state.flags = {
        {.name = "last-index",
         .kind = FlagKind::Integer,
         .help = "Apply no entry after this one; 0 or less leaves out so many at the end.",
         .fallback = "0"}
    };
    Command migrate = data_file_command(
        "operator raft migrate-backend",
        "Move a server's log to another kind of store",
        "Servers that came from Nomad's older versions have two kinds of log store. Here there is "
        "one, so this looks at the log and says that nothing is to be done.\n\n"
        "Example:\n\n  $ nomad-lite operator raft migrate-backend /var/lib/nomad",
        raft_migrate
    );
    migrate.flags = {{.name = "yes", .kind = FlagKind::Bool, .help = "Do not ask."}};
    return {
        data_file_command(
            "operator raft info",
            "Show how far a stopped server's log reaches",
            "Prints where the log is, its first and last index, and what the newest snapshot "
            "covers. The server must be stopped.\n\n"
            "Example:\n\n"
            "  $ nomad-lite operator raft info /var/lib/nomad",
            raft_info
        ),
        std::move(logs),
        std::move(state),
        std::move(migrate),
        data_file_command(
            "operator client-state",
            "Show what a stopped node remembers of its tasks",
            "Prints the allocations and tasks that a node would find again at its next start, as "
            "JSON.\n\nExample:\n\n  $ nomad-lite operator client-state /var/lib/nomad",
            client_state
        ),
    };
}

}  // namespace nl::cli
