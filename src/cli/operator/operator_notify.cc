// operator notify: whom the servers tell of failures, and whether it works.

#include "cli/commands.h"
#include "cli/context.h"

#include <algorithm>

namespace nl::cli {

namespace {

std::string words(Doc list) {
    std::string out;
    for (const Value& item : list.list()) {
        out += (out.empty() ? "" : ",") + Doc(item).text();
    }
    return out.empty() ? "all" : out;
}

int run_status(Context& context) {
    Api* api = context.api();
    if (api == nullptr) {
        return 1;
    }
    const auto answer = api->get(api_path({"operator", "notifications"}));
    if (!answer) {
        return context.fail("Error querying notifications: {}", answer.error().message);
    }
    if (context.wants_object()) {
        return context.print_object(*answer);
    }
    std::vector<Row> rows{{"Name", "Type", "Kinds", "Sent", "Waiting", "Dropped", "Last Sent"}};
    for (const Value& item : Doc(*answer).list()) {
        const Doc one(item);
        rows.push_back(
            {one["Name"].text(),
             one["Type"].text(),
             words(one["Kinds"]),
             fmt::format("{}", one["Sent"].integer()),
             fmt::format("{}", one["Waiting"].integer()),
             fmt::format("{}", one["Dropped"].integer()),
             one["LastSent"].text_or("<never>")}
        );
    }
    context.ui().line(table(rows, ""));
    for (const Value& item : Doc(*answer).list()) {
        const Doc one(item);
        if (!one["Problem"].text().empty()) {
            context.line(
                "\n{} has taken nothing since {}: {}",
                one["Name"].text(),
                one["ProblemSince"].text(),
                one["Problem"].text()
            );
        }
    }
    return 0;
}

int run_test(Context& context) {
    Api* api = context.api();
    if (api == nullptr) {
        return 1;
    }
    Query query;
    if (!context.arguments().empty()) {
        query.emplace_back("receiver", context.argument(0));
    }
    const auto answer = api->put(api_path({"operator", "notifications", "test"}), query);
    if (!answer) {
        return context.fail("Error testing notifications: {}", answer.error().message);
    }
    int code = 0;
    for (const Value& item : Doc(*answer).list()) {
        const Doc one(item);
        if (one["Sent"].flag()) {
            context.line("{}: sent", one["Name"].text());
        } else {
            code = context.fail("{}: not sent: {}", one["Name"].text(), one["Problem"].text());
        }
    }
    return code;
}

}  // namespace

Command operator_notify_status_command() {
    return {
        .path = "operator notify status",
        .usage = "[options]",
        .synopsis = "List who is told of failures, and whether it works",
        .help =
            "Lists the receivers that the leading server's configuration names (`notify`), how "
            "many "
            "messages\neach got from it, and how many wait.\n\nExample:\n\n  $ nomad-lite operator "
            "notify status",
        .flags = object_flags(),
        .arguments = {},
        .run = run_status,
    };
}

Command operator_notify_test_command() {
    return {
        .path = "operator notify test",
        .usage = "[options] [receiver]",
        .synopsis = "Send a message to try notifications out",
        .help =
            "Has the leading server send a message to each receiver of notifications, or to the "
            "one "
            "that is\nnamed, and says what became of it. Exits with 1 if one did not take it."
            "\n\nExample:\n\n  $ nomad-lite operator notify test ops",
        .flags = {},
        .arguments = {.least = 0, .most = 1, .words = "one argument: [receiver]"},
        .run = run_test,
    };
}

}  // namespace nl::cli
