#include "cli/runs/cancel_items.h"

#include "cli/output/one_line.h"
#include "cli/requests/decode.h"
#include "cli/requests/wait.h"
#include "model/answers/item_responses.h"

#include <algorithm>
#include <set>

namespace nl::cli {
namespace {

/// Twice the longest grace period that a node allows by default.
constexpr Duration kItemExitTimeout = minutes(1);
constexpr std::size_t kCancelledInputWidth = 200;

}  // namespace

Result<int> cancel_named_items(const Context& context, Api& api, const std::string& job) {
    const std::vector<std::string> inputs = context.flags().list("item");
    NL_TRY_OR(
        const model::ItemChanges reply,
        decode_response<model::ItemChanges>(api.put(
            {"job", job, "items", "cancel"},
            {},
            Value::Map{{"Inputs", Value::List(inputs.begin(), inputs.end())}}
        )),
        "Error cancelling items"
    );
    const std::set<std::int64_t> changed(reply.changed.begin(), reply.changed.end());
    const std::set<std::int64_t> unchanged(reply.unchanged.begin(), reply.unchanged.end());
    const auto is_exiting = [&](const model::JobItem& item) {
        const std::int64_t index = item.index;
        return item.stopping && (changed.contains(index) || unchanged.contains(index));
    };
    model::JobItems items;
    const WaitOptions options{.subject = "the cancellation", .timeout = kItemExitTimeout};
    for (Wait wait(context.env(), &api, options); wait.next_round();) {
        NL_TRY_OR(
            items,
            decode_response<model::JobItems>(api.get({"job", job, "items"})),
            "Error reading the cancelled items"
        );
        if (context.on("detach") || std::ranges::none_of(items.items, is_exiting)) {
            break;
        }
    }
    int code = 0;
    for (const model::JobItem& item : items.items) {
        const std::string input = one_line(item.input, kCancelledInputWidth);
        if (is_exiting(item) && !context.on("detach")) {
            context.error(
                "Item {} is cancelled, but node {} has not reported its exit within a minute",
                input,
                item.node_name
            );
            code = 1;
        } else if (changed.contains(item.index)) {
            context.line("Cancelled {}", input);
        } else if (unchanged.contains(item.index)) {
            context.ui().warn(fmt::format("Item {} had already ended ({}).", input, item.outcome));
        }
    }
    return code;
}

}  // namespace nl::cli
