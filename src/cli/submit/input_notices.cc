#include "cli/submit/input_notices.h"

#include "base/shell_quote.h"
#include "cli/requests/decode.h"
#include "cli/requests/items.h"
#include "cli/requests/submission_lookup.h"
#include "model/answers/item_responses.h"
#include "model/runs/submitted.h"

#include <algorithm>

namespace nl::cli {

Result<std::vector<std::string>> predecessor_ids(
    const Context& context, Api& api, const SubmittedJob* resumed
) {
    std::vector<std::string> out;
    for (const char* flag : {"after", "after-any"}) {
        for (const std::string& typed : context.flags().list(flag)) {
            NL_TRY(out.emplace_back(), predecessor_named(context, api, typed));
        }
    }
    if (resumed != nullptr && out.empty()) {
        for (const model::Dependency& dependency : resumed->spec.after) {
            if (dependency.name.starts_with(model::kSubmissionDependency)) {
                out.push_back(dependency.name.substr(model::kSubmissionDependency.size()));
            }
        }
    }
    return out;
}

Result<void> check_inputs_are_complete(
    Context& context, const InputSource& source, const SubmittedJob* resumed
) {
    const bool has_patterns = source.flag == "each";
    const bool has_predecessors =
        resumed != nullptr || context.flags().given("after") || context.flags().given("after-any");
    if (!has_predecessors || context.on("inputs-complete") ||
        (!has_patterns && !context.flags().given("upload"))) {
        return {};
    }
    NL_TRY(Api* const api, context.api());
    NL_TRY(const auto ids, predecessor_ids(context, *api, resumed));
    std::vector<std::string> unfinished;
    for (const std::string& id : ids) {
        NL_TRY(const Value counts, api->find({"job", id, "items"}, {{"summary", "true"}}));
        NL_TRY(const auto items, decode_response<model::JobItems>(counts));
        if (!items.have_ended()) {
            unfinished.push_back(shell_word(id));
        }
    }
    if (unfinished.empty()) {
        return {};
    }
    const std::string text = fmt::format(
        "{} now, and not when the job starts, so the job would miss the files that {} will write. "
        "If it needs them, run `{} job wait {}` first, and submit it then. If the files are "
        "complete, add -inputs-complete.",
        has_patterns ? "The pattern of -each is expanded" : "The directory of -upload is uploaded",
        join(unfinished, " and "),
        context.program(),
        join(unfinished, " ")
    );
    if (has_patterns) {
        return failure("{}", text);
    }
    context.ui().warn(text);
    return {};
}

Result<std::string> newer_predecessor(
    const Context& context, Api& api, const SubmittedJob& resumed, std::int64_t ended
) {
    NL_TRY(const auto ids, predecessor_ids(context, api, &resumed));
    for (const std::string& id : ids) {
        NL_TRY(const auto items, or_empty_if_rejected(read_items(api, id)));
        if (!items.have_ended() ||
            std::ranges::any_of(items.items, [&](const model::JobItem& item) {
                return item.end_time > ended;
            })) {
            return id;
        }
    }
    return "";
}

}  // namespace nl::cli
