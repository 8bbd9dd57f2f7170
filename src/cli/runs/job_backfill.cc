#include "cli/context.h"
#include "cli/requests/lookup.h"

namespace nl::cli {

namespace {

int run_job_backfill(Context& context) {
    Api* api = context.api();
    if (api == nullptr) {
        return 1;
    }
    const std::string from = context.text("from");
    if (from.empty()) {
        return context.usage_error("Say where to begin, such as -from 2026-03-01");
    }
    const auto found = find_job(context, *api, context.argument(0));
    if (!found) {
        return 1;
    }
    const auto answer = api->put(
        api_path({"job", found->id, "backfill"}),
        {},
        Value::Map{
            {"From", from},
            {"To", context.text("to")},
            {"MaxParallel", context.flags().integer("max-parallel")},
            {"DryRun", context.on("plan")}
        }
    );
    if (!answer) {
        return context.fail("Error making the missing runs: {}", answer.error().message);
    }
    const Doc reply(*answer);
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

Command job_backfill_command() {
    return {
        .path = "job backfill",
        .usage = "[options] <job>",
        .synopsis = "Launch a periodic job for days that it missed",
        .help =
            "Launches a periodic job once for each time of its calendar between two days at which "
            "it\nwas not launched. Each run finds the time it is for in $NOMAD_LAUNCH_TIME.\n\n"
            "Example:\n\n"
            "  $ nomad-lite job backfill -from 2026-03-01 -to 2026-03-05 -max-parallel 2 report",
        .flags =
            {{.name = "from",
              .kind = FlagKind::Text,
              .help = "The first day, such as 2026-03-01, or a time as in RFC 3339."},
             {.name = "to",
              .kind = FlagKind::Text,
              .help = "The last day, which is taken whole, or a time; until now if left out."},
             {.name = "max-parallel",
              .kind = FlagKind::Integer,
              .help = "So many of these runs at once; 0 for no limit."},
             {.name = "plan",
              .kind = FlagKind::Bool,
              .help = "List the missing runs, and launch none."}},
        .arguments = {.least = 1, .most = 1, .words = "one argument: <job>"},
        .run = run_job_backfill,
    };
}

}  // namespace nl::cli
