#include "cli/operations/follow_operation.h"

#include "cli/requests/older_servers.h"
#include "cli/requests/wait.h"
#include "cli/runs/job_result.h"

#include <utility>

namespace nl::cli {
namespace {

constexpr Duration kOperationCopiedEvery = seconds(10);
/// A shorter interruption, such as a node that reconnects to a new leader, is not worth a line.
constexpr Duration kOperationProblemShownAfter = seconds(3);

class OperationPrinter {
public:
    explicit OperationPrinter(Context& context)
        : context_(context), copied_shown_at_(context.env().now()) {}

    void print(Doc operation) {
        for (const Doc message : operation["Messages"].list()) {
            if (message["Number"].integer() > shown_) {
                shown_ = message["Number"].integer();
                print_message(message);
            }
        }
        const WallTime now = context_.env().now();
        const std::string problem = operation["Problem"].text();
        if (problem.empty() || problem_since_.is_zero()) {
            problem_since_ = problem.empty() ? WallTime{} : now;
        } else if (now >= problem_since_ + kOperationProblemShownAfter &&
                   std::exchange(problem_, problem) != problem) {
            context_.error("Waiting, because {}", problem);
        }
        const std::int64_t copied = operation["CopiedBytes"].integer();
        if (copied > copied_ && now >= copied_shown_at_ + kOperationCopiedEvery) {
            context_.line("Copied {} so far", binary_size(static_cast<std::uint64_t>(copied)));
            copied_ = copied;
            copied_shown_at_ = now;
        }
    }

private:
    void print_message(Doc message) {
        if (const std::string job = message["JobID"].text(); !job.empty()) {
            print_job_output(message["Namespace"].text(), job);
        }
        if (message["Warning"].flag()) {
            context_.ui().warn(message["Text"].text());
        } else {
            context_.line("{}", message["Text"].text());
        }
    }

    /// The operation's status says whether the job succeeded, so errors only cost its output.
    void print_job_output(const std::string& ns, const std::string& job) {
        const auto api = context_.open_api();
        if (!api) {
            return;
        }
        (*api)->use_namespace(ns);
        if (!(*api)->get_for_display({"job", job}).is_null()) {
            static_cast<void>(wait_for_result(context_, **api, job, ""));
        }
    }

    Context& context_;
    std::int64_t shown_{};
    std::string problem_;
    WallTime problem_since_;
    std::int64_t copied_{};
    WallTime copied_shown_at_;
};

}  // namespace

Result<Value> request_operation(Api& api, const char* type, const Value& body) {
    NL_TRY(
        const HttpReply reply,
        api.exchange("PUT", {"operations", type}, {}, write_json(body, JsonStyle::Compact))
    );
    if (reply.status == 200) {
        return parse_json(reply.body);
    }
    const std::string older = explain_older_servers(api, reply);
    constexpr int kFirstServerError = 500;
    return fail(
        reply.status < kFirstServerError ? ErrorCode::InvalidArgument : ErrorCode::Unavailable,
        "{}",
        older.empty() ? reply.body : older
    );
}

Result<Value> find_operation(Api& api, const std::function<bool(Doc)>& matches) {
    NL_TRY(const Value all, api.get({"operations"}));
    Value out;
    for (const Doc operation : Doc(all).list()) {
        out = matches(operation) ? operation.value() : out;
    }
    return out;
}

bool is_running_operation(Doc operation) {
    return operation["Status"].text() == "running";
}

Result<Value> follow_operation(Context& context, Api& api, Value operation) {
    if (context.env().err_is_terminal && is_running_operation(operation)) {
        context.error("The cluster continues if this command is interrupted; run it again to follow"
        );
    }
    const std::string id = Doc(operation)["ID"].text();
    OperationPrinter printer(context);
    Wait wait(context.env(), &api, {.subject = "the operation", .interval = seconds(2)});
    for (printer.print(operation); is_running_operation(operation); printer.print(operation)) {
        wait.next_round();
        auto latest = wait.watch({"operation", id});
        if (!latest) {
            return failure(
                "{}\nThe cluster continues without this command. Run it again to see the progress.",
                latest.error().message
            );
        }
        operation = std::move(*latest);
    }
    return operation;
}

Result<void> operation_result(Doc operation) {
    if (operation["Status"].text() == "complete") {
        return {};
    }
    return failure("{}", operation["Error"].text_or("it was cancelled"));
}

Result<void> cancel_operation(Context& context, Api& api, Doc operation) {
    NL_TRY(Value cancelled, api.remove({"operation", operation["ID"].text()}));
    NL_TRY(const Value ended, follow_operation(context, api, std::move(cancelled)));
    if (Doc(ended)["Status"].text() == "complete") {
        return failure("it had gone too far, and is complete");
    }
    return {};
}

}  // namespace nl::cli
