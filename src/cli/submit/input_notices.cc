#include "cli/submit/input_notices.h"

#include "base/shell_quote.h"
#include "cli/requests/decode.h"
#include "cli/requests/submission_lookup.h"
#include "model/answers/item_responses.h"

#include <algorithm>
#include <iterator>

namespace nl::cli {

void warn_of_early_inputs(Context& context) {
    const bool has_patterns = context.flags().given("each");
    const bool uploads = context.flags().given("upload");
    std::vector<std::string> earlier = context.flags().list("after");
    std::ranges::copy(context.flags().list("after-any"), std::back_inserter(earlier));
    if (earlier.empty() || (!has_patterns && !uploads)) {
        return;
    }
    // Submitting the job reports a failure to connect.
    const Result<Api*> api = context.api();
    std::vector<std::string> unfinished;
    for (const std::string& typed : api ? earlier : std::vector<std::string>()) {
        const std::string id = for_display(predecessor_named(context, **api, typed));
        if (id.empty()) {
            continue;
        }
        const Value counts = (*api)->get_for_display({"job", id, "items"}, {{"summary", "true"}});
        if (!for_display(decode_response<model::JobItems>(counts)).have_ended()) {
            unfinished.push_back(shell_word(id));
        }
    }
    if (unfinished.empty()) {
        return;
    }
    context.ui().warn(fmt::format(
        "{} now, and not when the job starts, so the job misses the files that {} will write. If "
        "it needs them, run `{} job wait {}` first, and submit it then.",
        has_patterns && uploads ? "The pattern of -each is expanded and the directory is uploaded"
        : uploads               ? "The directory of -upload is uploaded"
                                : "The pattern of -each is expanded",
        join(unfinished, " and "),
        context.program(),
        join(unfinished, " ")
    ));
}

}  // namespace nl::cli
