#include "cli/runs/cancel_items.h"

#include "cli/output/one_line.h"
#include "cli/requests/decode.h"
#include "cli/requests/items.h"
#include "cli/requests/wait.h"
#include "cli/submit/read_submission.h"
#include "model/allocation/alloc_list_stub.h"
#include "model/answers/item_responses.h"

#include <algorithm>
#include <set>

namespace nl::cli {
namespace {

/// Twice the longest grace period that a node allows by default.
constexpr Duration kItemExitTimeout = minutes(1);
constexpr std::size_t kCancelledInputWidth = 200;
/// With more, the request's target would get too long, so the servers send all items.
constexpr std::size_t kIndexesInQueryMax = 300;

/// Returns the names of the allocations of earlier versions that are stopping. The items of the
/// newest run do not show them.
Result<std::set<std::string>> exiting_in_earlier_runs(Api& api, const model::JobItems& items) {
    std::set<std::string> out;
    if (items.job_version == 0 || items.running > 0) {
        return out;
    }
    NL_TRY(
        const auto allocs,
        decode_rows<model::AllocListStub>(api.get({"job", items.job_id, "allocations"}))
    );
    for (const model::AllocListStub& alloc : allocs) {
        if (alloc.job_version < items.job_version && !model::is_terminal(alloc.client_status) &&
            alloc.desired_status != model::AllocDesiredStatus::Run) {
            out.insert(alloc.name);
        }
    }
    return out;
}

}  // namespace

Result<int> cancel_named_items(const Context& context, Api& api, const std::string& job) {
    NL_TRY_OR(Value spec, api.find_if_allowed({"job", job}), "Error cancelling items");
    NL_TRY_OR(spec, with_listed_inputs(api, std::move(spec)), "Error cancelling items");
    std::vector<std::string> inputs;
    for (const std::string& typed : context.flags().list("item")) {
        inputs.push_back(full_input(spec, typed));
    }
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
    std::set<std::string> exiting_earlier;
    const auto is_exiting = [&](const model::JobItem& item) {
        const std::int64_t index = item.index;
        const bool is_stopping =
            item.stopping ||
            exiting_earlier.contains(fmt::format("{}.{}[{}]", job, item.group, index));
        return is_stopping && (changed.contains(index) || unchanged.contains(index));
    };
    std::vector<std::int64_t> indexes = reply.changed;
    indexes.append_range(reply.unchanged);
    const Query named = indexes.size() <= kIndexesInQueryMax
                            ? Query{{"indexes", fmt::format("{}", fmt::join(indexes, ","))}}
                            : Query();
    model::JobItems items;
    const WaitOptions options{.subject = "the cancellation", .timeout = kItemExitTimeout};
    for (Wait wait(context.env(), &api, options); wait.next_round();) {
        NL_TRY_OR(items, read_items(api, job, named), "Error reading the cancelled items");
        NL_TRY_OR(
            exiting_earlier,
            exiting_in_earlier_runs(api, items),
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
        } else if (changed.contains(item.index) && item.outcome != "succeeded") {
            context.line("Cancelled {}", input);
        } else if (changed.contains(item.index) || unchanged.contains(item.index)) {
            context.ui().warn(fmt::format("Item {} had already ended ({}).", input, item.outcome));
        }
    }
    return code;
}

}  // namespace nl::cli
