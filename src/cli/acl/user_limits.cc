// `user limits` shows and sets the limits that every member of a team has.

#include "cli/context.h"
#include "cli/output/format.h"

namespace nl::cli {
namespace {

Result<int> run_user_limits(Context& context, Api& api) {
    NL_TRY_VOID(context.check_one_form());
    Value::Map change;
    if (context.flags().given("quota")) {
        change["Quota"] = context.text("quota");
    }
    if (context.flags().given("time")) {
        change["MaxRunTime"] = context.flags().duration("time").ns;
    }
    if (!change.empty()) {
        NL_TRY_VOID_OR(
            api.put({"submitter", "limits"}, {}, std::move(change)), "Error setting the limits"
        );
    }
    NL_TRY_OR(const Value limits, api.get({"submitter", "limits"}), "Error reading the limits");
    if (context.wants_object()) {
        return context.print_object(limits);
    }
    const Duration time{Doc(limits)["MaxRunTime"].integer()};
    context.ui().line(key_values(
        {{"Default Quota", Doc(limits)["Quota"].text()},
         {"Longest Run Time", time.ns > 0 ? short_duration(time) : ""}}
    ));
    return 0;
}

}  // namespace

void add_user_limits_commands(Registry& registry) {
    registry.add("user limits", "Show or set the limits of a team's members", run_user_limits)
        .help(
            "Shows the limits that every member of a team has, also before their first job. "
            "Changing them requires a management token.\n\n"
            "The quota counts each member separately, unless their namespace has another quota. "
            "The time applies to each item of the jobs that are submitted from now on. Neither "
            "stops an item that is running."
        )
        .example("user limits -quota member -time 48h")
        .example("user limits -quota '' -time 0")
        .text_flag("quota", "The name of the default quota, or '' for none.")
        .duration_flag("time", "The default and longest time limit of an item, or 0 for none.")
        .flags(object_flags());
}

}  // namespace nl::cli
