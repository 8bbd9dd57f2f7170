#include "cli/runs/cancel_items.h"

#include "cli/output/one_line.h"
#include "cli/requests/wait.h"

#include <algorithm>
#include <set>

namespace nl::cli {
namespace {

/// Twice the longest grace period that a node allows by default.
constexpr Duration kItemExitTimeout = minutes(1);
constexpr std::size_t kCancelledInputWidth = 200;

std::set<std::int64_t> index_set(Doc list) {
    std::set<std::int64_t> out;
    for (const Doc index : list.list()) {
        out.insert(index.integer());
    }
    return out;
}

}  // namespace

Result<int> cancel_named_items(const Context& context, Api& api, const std::string& job) {
    const std::vector<std::string> inputs = context.flags().list("item");
    NL_TRY_OR(
        const Value reply,
        api.put(
            {"job", job, "items", "cancel"},
            {},
            Value::Map{{"Inputs", Value::List(inputs.begin(), inputs.end())}}
        ),
        "Error cancelling items"
    );
    const std::set<std::int64_t> changed = index_set(Doc(reply)["Changed"]);
    const std::set<std::int64_t> unchanged = index_set(Doc(reply)["Unchanged"]);
    const auto is_exiting = [&](Doc item) {
        const std::int64_t index = item["Index"].integer();
        return item["Stopping"].flag() && (changed.contains(index) || unchanged.contains(index));
    };
    Value items;
    const WaitOptions options{.subject = "the cancellation", .timeout = kItemExitTimeout};
    for (Wait wait(context.env(), &api, options); wait.next_round();) {
        NL_TRY_OR(items, api.get({"job", job, "items"}), "Error reading the cancelled items");
        if (context.on("detach") || std::ranges::none_of(Doc(items)["Items"].list(), is_exiting)) {
            break;
        }
    }
    int code = 0;
    for (const Doc item : Doc(items)["Items"].list()) {
        const std::string input = one_line(item["Input"].text(), kCancelledInputWidth);
        if (is_exiting(item) && !context.on("detach")) {
            context.error(
                "Item {} is cancelled, but node {} has not reported its exit within a minute",
                input,
                item["NodeName"].text()
            );
            code = 1;
        } else if (changed.contains(item["Index"].integer())) {
            context.line("Cancelled {}", input);
        } else if (unchanged.contains(item["Index"].integer())) {
            context.ui().warn(
                fmt::format("Item {} had already ended ({}).", input, item["Outcome"].text())
            );
        }
    }
    return code;
}

}  // namespace nl::cli
