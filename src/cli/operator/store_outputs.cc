// `operator store outputs` lists and deletes the stored outputs of jobs that are gone.
#include "base/size_text.h"
#include "cli/operator/operator_store.h"
#include "cli/output/tables.h"

#include <algorithm>

namespace nl::cli {
namespace {

/// Accepts days too, which are not a unit of durations.
Result<Duration> read_age_flag(const Context& context, const char* flag) {
    constexpr std::int64_t kHoursPerDay = 24;
    constexpr Duration kAgeMax = hours(100 * 365 * kHoursPerDay);
    const std::string text = context.text(flag);
    const bool in_days = text.ends_with('d');
    const auto age = parse_duration(in_days ? text.substr(0, text.size() - 1) + "h" : text);
    const std::int64_t factor = in_days ? kHoursPerDay : 1;
    if (!age || age->ns <= 0 || age->ns > kAgeMax.ns / factor) {
        return failure("-{} must be a time such as 12h or 30d, got \"{}\"", flag, text);
    }
    return *age * factor;
}

Result<int> set_output_expiry(const Context& context, Api& api, const ApiPath& path) {
    if (context.on("delete") || context.flags().given("older-than")) {
        return context.usage_error("-expire-after cannot be combined with -delete or -older-than");
    }
    const bool is_off = context.text("expire-after") == "off";
    NL_TRY(const Duration time, is_off ? Duration{} : read_age_flag(context, "expire-after"));
    NL_TRY_VOID_OR(api.put(path, {}, Value::Map{{"ExpireAfter", time.ns}}), "Error");
    if (is_off) {
        context.line("The outputs of jobs that are gone stay until you delete them.");
    } else {
        context.line(
            "The outputs of jobs that are gone are deleted {} after the last was stored.",
            context.text("expire-after")
        );
    }
    return 0;
}

Result<int> run_store_outputs(Context& context, Api& api) {
    const ApiPath path{"operator", "store", "outputs"};
    if (context.flags().given("expire-after")) {
        return set_output_expiry(context, api, path);
    }
    NL_TRY(
        const Duration age,
        context.flags().given("older-than") ? read_age_flag(context, "older-than") : Duration{}
    );
    api.allow_long_calls();
    NL_TRY_OR(const Value listing, api.get(path), "Error listing the outputs");
    Value::List jobs = Doc(listing)["Jobs"].list();
    std::erase_if(jobs, [&](Doc job) {
        const bool is_elsewhere = context.flags().given("namespace") &&
                                  context.text("namespace") != "*" &&
                                  job["Namespace"].text() != context.text("namespace");
        const Duration own = context.env().now() - WallTime{job["LastTime"].integer()};
        return is_elsewhere || (age > Duration{} && own < age);
    });
    std::vector<Row> rows{{"Namespace", "Job", "Files", "Size", "Last Stored"}};
    std::uint64_t total = 0;
    for (const Doc job : jobs) {
        const auto bytes = static_cast<std::uint64_t>(job["Bytes"].integer());
        total += bytes;
        rows.push_back(
            {job["Namespace"].text(),
             job["ID"].text(),
             std::to_string(job["Files"].integer()),
             binary_size(bytes),
             context.time(job["LastTime"])}
        );
    }
    context.line("{}", jobs.empty() ? "The store has no such outputs." : table(rows));
    if (const Duration expiry{Doc(listing)["ExpireAfter"].integer()}; expiry > Duration{}) {
        context.line("\nThey expire after {}.", to_string(expiry));
    }
    if (jobs.empty() || !context.on("delete")) {
        return 0;
    }
    const std::string what =
        fmt::format("the outputs of {} ({})", plural(std::ssize(jobs), "job"), binary_size(total));
    if (const auto code = context.on("yes")
                              ? std::nullopt
                              : context.declined("Delete " + what + "?", "Nothing was deleted.")) {
        return *code;
    }
    for (const Doc job : jobs) {
        const Query query{
            {"namespace", job["Namespace"].text()},
            {"job", job["ID"].text()},
            {"run", job["LastRun"].text()}
        };
        NL_TRY_VOID_OR(
            api.remove(path, query), "Error deleting the outputs of job \"{}\"", job["ID"].text()
        );
    }
    context.line("\nDeleted {}.", what);
    return 0;
}

}  // namespace

void add_store_outputs_command(Registry& registry) {
    registry
        .add(
            "operator store outputs",
            "List or delete the stored outputs of jobs that are gone",
            run_store_outputs
        )
        .help(
            "Lists the outputs in the store whose jobs have been purged or garbage-collected, in "
            "all namespaces unless you pass -namespace. They stay until you delete them, or let "
            "them expire. It needs a management token."
        )
        .example("operator store outputs")
        .example("operator store outputs -delete -older-than 30d")
        .example("operator store outputs -expire-after 90d")
        .bool_flag("delete", "Delete the listed outputs.")
        .text_flag("older-than", "List only jobs that have stored nothing for this long.")
        .text_flag(
            "expire-after",
            "From now on, delete such outputs once they are this old. The default is off."
        )
        .bool_flag("yes", "Delete without asking.");
}

}  // namespace nl::cli
