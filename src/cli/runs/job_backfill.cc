#include "cli/context.h"
#include "cli/requests/lookup.h"

namespace nl::cli {

namespace {

Result<int> run_job_backfill(Context& context, Api& api) {
    const std::string from = context.text("from");
    if (from.empty()) {
        return context.usage_error("Say where to begin, such as -from 2026-03-01");
    }
    NL_TRY(const FoundJob found, find_job(context, api, context.argument(0)));
    NL_TRY_OR(
        const Value answer,
        api.put(
            {"job", found.id, "backfill"},
            {},
            Value::Map{
                {"From", from},
                {"To", context.text("to")},
                {"MaxParallel", context.flags().integer("max-parallel")},
                {"DryRun", context.on("plan")}
            }
        ),
        "Error making the missing runs"
    );
    const Doc reply(answer);
    for (const std::string& job : texts(reply["Jobs"].list())) {
        context.line("{}", job);
    }
    const std::size_t count = reply["Jobs"].list().size();
    context.line(
        "{} {} {}; {} there already",
        count,
        count == 1 ? "run" : "runs",
        context.on("plan") ? "would be launched" : "launched",
        reply["There"].integer()
    );
    return 0;
}

}  // namespace

void add_job_backfill_commands(Registry& registry) {
    registry.add("job backfill", "Launch a periodic job for days that it missed", run_job_backfill)
        .argument("job")
        .help(
            "Launches a periodic job once for each time of its calendar between two days at which "
            "it\n"
            "was not launched. Each run finds the time it is for in $NOMAD_LAUNCH_TIME."
        )
        .example("job backfill -from 2026-03-01 -to 2026-03-05 -max-parallel 2 report")
        .text_flag("from", "The first day, such as 2026-03-01, or a time as in RFC 3339.")
        .text_flag("to", "The last day, which is taken whole, or a time; until now if left out.")
        .integer_flag("max-parallel", "So many of these runs at once; 0 for no limit.")
        .bool_flag("plan", "List the missing runs, and launch none.");
}

}  // namespace nl::cli
