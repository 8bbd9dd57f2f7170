#include "base/bytes.h"
#include "cli/alloc/tail.h"
#include "cli/context.h"
#include "cli/follow/failure.h"
#include "cli/follow/task_log.h"
#include "cli/requests/lookup.h"

#include <algorithm>
#include <mutex>
#include <thread>

namespace nl::cli {

namespace {

struct Wish {
    std::string allocation;
    std::string task;
    bool follow{false};
    bool tail{false};
    std::int64_t lines{0};
    std::int64_t bytes{0};
};

// Both outputs may arrive at once, each on its own thread.
class Printer {
public:
    explicit Printer(const Context& context) : context_(context) {}

    const Environment& env() const { return context_.env(); }

    void write(std::string_view type, std::string_view bytes) {
        const std::scoped_lock lock(mutex_);
        if (type == "stderr" && !context_.on("stderr")) {
            context_.env().err(bytes);
        } else {
            context_.env().out(bytes);
        }
    }

private:
    const Context& context_;
    std::mutex mutex_;
};

// The wanted end of the log.
Result<std::string> read_tail(const Environment& env, Api& api, const Wish& wish, const TaskLog& log) {
    const auto read = [&](std::int64_t from_end) -> Result<std::string> {
        std::string text;
        LogCursor cursor(log, from_end > 0 ? std::optional(from_end) : std::nullopt);
        NL_TRY_VOID(cursor.copy(env, api, false, [&](std::string_view bytes) { text += bytes; }));
        return text;
    };
    return wish.bytes > 0 ? read(wish.bytes) : read_last_lines(wish.lines, read);
}

Result<void> print_log(Printer& printer, Api& api, const Wish& wish, const char* type) {
    const TaskLog log{wish.allocation, wish.task, type};
    std::optional<std::int64_t> from_end;
    if (wish.tail) {
        NL_TRY(const std::string text, read_tail(printer.env(), api, wish, log));
        if (!wish.follow) {
            printer.write(type, text);
            return {};
        }
        // Asking once more, from that many bytes before the end and onward, leaves no gap.
        from_end = static_cast<std::int64_t>(text.size());
    }
    return LogCursor(log, from_end).copy(printer.env(), api, wish.follow, [&](std::string_view bytes) {
        printer.write(type, bytes);
    });
}

/// Why there is nothing to read: a task that has not started, in the node's words.
Result<int> tell_unread(const Context& context, Doc alloc, const Wish& wish, const Error& error) {
    const Doc state = alloc["TaskStates"][wish.task];
    if (!read_time(state["StartedAt"]).is_zero()) {
        return failure("Failed to read the output: {}", error.message);
    }
    context.error(
        "Task \"{}\" of allocation {} has not started, so it has no output",
        wish.task,
        short_id(wish.allocation, IdLength::Short)
    );
    if (const auto failure = first_failure(alloc)) {
        print_task_failure(context, *failure);
    } else if (const Value::List& events = state["Events"].list(); !events.empty()) {
        const Doc last(events.back());
        context.error("Its most recent event is {}: {}", last["Type"].text(), event_text(last));
    }
    return 1;
}

/// Standard output and standard error as they are written, each to its own.
Result<int> follow_both(Context& context, Api& api, Doc alloc, const Wish& wish) {
    NL_TRY(const auto second, context.open_api());
    second->use_namespace(api.settings().namespace_);
    Printer printer(context);
    Result<void> err;
    std::thread errors([&] { err = print_log(printer, *second, wish, "stderr"); });
    Result<void> out = print_log(printer, api, wish, "stdout");
    errors.join();
    for (const auto* result : {&out, &err}) {
        if (!*result) {
            return tell_unread(context, alloc, wish, result->error());
        }
    }
    return 0;
}

void set_tail(const Context& context, Wish& wish) {
    // Who counts lines or bytes means the last ones.
    wish.tail = context.on("tail") || context.flags().given("n") || context.flags().given("c");
    if (context.flags().given("c")) {
        wish.bytes = std::max<std::int64_t>(context.flags().integer("c"), 0);
    } else {
        wish.lines = context.flags().given("n") ? context.flags().integer("n") : kTailLines;
    }
}

/// Allocations that the servers have forgotten and whose output a node has kept.
Result<Value::List> find_kept(Api& api, const std::string& typed) {
    if (typed.size() < 2 ||
        typed.find_first_not_of("0123456789abcdefABCDEF-") != std::string::npos) {
        return {};
    }
    // All nodes are asked, so only where no server knows of it.
    const auto known = api.probe(
        {"allocations"}, {{"prefix", typed.substr(0, typed.size() / 2 * 2)}, {"namespace", "*"}}
    );
    if (!known || !Doc(*known).list().empty()) {
        return {};
    }
    NL_TRY(const Value kept, api.find_if_allowed({"kept-logs"}, {{"prefix", typed}}));
    return Doc(kept).list();
}

Result<int> print_kept(
    Context& context, Api& api, const Value::List& found, const std::string& named
) {
    if (found.size() > 1) {
        std::string ids;
        for (const Value& one : found) {
            ids += "\n  " + Doc(one)["ID"].text() + "  " + Doc(one)["Name"].text();
        }
        return failure("Prefix matched multiple allocations that were garbage-collected:{}", ids);
    }
    const Doc alloc(found.front());
    std::vector<std::string> tasks;
    for (const Value& task : alloc["Tasks"].list()) {
        tasks.push_back(Doc(task).text());
    }
    const bool is_there = std::ranges::find(tasks, named) != tasks.end();
    if (tasks.empty() || (!is_there && (!named.empty() || tasks.size() > 1))) {
        return failure(
            "Specify a task of allocation \"{}\"; its tasks were {}",
            short_id(alloc["ID"].text(), context.id_length()),
            join(tasks, ", ")
        );
    }
    Wish wish{.allocation = alloc["ID"].text(), .task = is_there ? named : tasks.front()};
    set_tail(context, wish);
    Printer printer(context);
    NL_TRY_VOID_OR(
        print_log(printer, api, wish, context.on("stderr") ? "stderr" : "stdout"),
        "Failed to read the output"
    );
    return 0;
}

Result<int> run_alloc_logs(Context& context) {
    if (context.on("stderr") && context.on("stdout")) {
        return failure("Unable to support both stdout and stderr; -f without either follows both");
    }
    if (context.flags().given("n") && context.flags().given("c")) {
        return failure("Both -n and -c are not allowed; use -n for lines or -c for bytes");
    }
    NL_TRY(const auto api, context.api());
    const std::string typed = context.argument(0);
    const std::string named =
        context.text("task").empty() ? context.argument(1) : context.text("task");
    if (!context.on("job")) {
        NL_TRY(const Value::List kept, find_kept(*api, typed));
        if (!kept.empty()) {
            return print_kept(context, *api, kept, named);
        }
    }
    NL_TRY(const Value alloc, find_named_allocation(context, *api, named));
    NL_TRY(const std::string task, choose_task(context, alloc, named));
    Wish wish{.allocation = Doc(alloc)["ID"].text(), .task = task};
    wish.follow = context.on("f");
    set_tail(context, wish);
    const bool chosen = context.on("stderr") || context.on("stdout");
    if (!chosen && wish.follow && (!wish.tail || context.on("both"))) {
        return follow_both(context, *api, alloc, wish);
    }
    const char* type = context.on("stderr") ? "stderr" : "stdout";
    Printer printer(context);
    const auto printed = print_log(printer, *api, wish, type);
    return printed ? 0 : tell_unread(context, alloc, wish, printed.error());
}

}  // namespace

void add_alloc_logs_commands(Registry& registry) {
    registry.add("alloc logs", "Print a task's output", run_alloc_logs)
        .usage("[options] <allocation> [<task>]")
        .arguments(1, 2, "one or two arguments: <allocation> [<task>]")
        .help(
            "Prints a task's logs. You can omit the task if there is only one. With -f, it follows the logs\n"
            "until the task exits or you press Ctrl-C, and shows both streams unless you select one; the task's\n"
            "standard error goes to standard error. For a periodic or parameterized job, -job uses the most\n"
            "recent run."
        )
        .example("alloc logs 5a1c")
        .example("alloc logs -f -stderr 5a1c web")
        .example("alloc logs -n 50 -job web")
        .bool_flag("f", "Follow the output as it is written.")
        .bool_flag("stderr", "Show only standard error.")
        .bool_flag("stdout", "Show only standard output.")
        .bool_flag("both", "With -f and -tail, show standard error as well as standard output.")
        .bool_flag("tail", "Show only the last 10 lines, or the amount set by -n or -c.")
        .integer_flag("n", "The number of lines to show from the end.")
        .integer_flag("c", "The number of bytes to show from the end.")
        .text_flag("task", "The name of the task.")
        .bool_flag("job", "Treat the argument as a job ID and use one of its allocations.")
        .text_flag("group", "With -job, use an allocation of this group.")
        .flag(verbose_flag());
}

}  // namespace nl::cli
