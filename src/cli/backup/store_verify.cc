// `operator store verify` shows and configures the verification of all backups in turn.
#include "base/byte_size.h"
#include "base/size_text.h"
#include "cli/backup/backup.h"

#include <limits>

namespace nl::cli {
namespace {

std::string size_of_bytes(Doc bytes) {
    return binary_size(static_cast<std::uint64_t>(bytes.integer()));
}

void print_verification(const Context& context, Doc status) {
    const Doc limit = status["BytesPerDay"];
    context.ui().line(key_values(Pairs{
        {"Daily Limit", limit.integer() == 0 ? "off" : size_of_bytes(limit)},
        {"Read Today", size_of_bytes(status["BytesToday"])}
    }));
    std::vector<Row> rows{{"Namespace", "Volume", "Last Verified", "Status"}};
    for (const Doc volume : status["Volumes"].list()) {
        const Doc time = volume["LastVerifyTime"];
        const std::string problem = volume["Problem"].text();
        const char* const progress = volume["Pending"].flag() ? "due" : "not due";
        rows.push_back(
            {volume["Namespace"].text(),
             volume["Name"].text(),
             time.integer() == 0 ? "never" : context.time(time),
             problem.empty() ? progress : problem}
        );
    }
    if (rows.size() > 1) {
        context.line("\n{}", table(rows));
    }
}

Result<int> run_store_verify(Context& context, Api& api) {
    Value::Map change;
    if (context.flags().given("limit")) {
        const std::string text = context.text("limit");
        const auto bytes = parse_size(text == "off" ? "0" : text);
        if (!bytes || *bytes > std::numeric_limits<std::int64_t>::max() / 2) {
            return context.usage_error(
                fmt::format("-limit must be a size such as 5GiB, or off, got \"{}\"", text)
            );
        }
        change["BytesPerDay"] = static_cast<std::int64_t>(*bytes);
    }
    if (context.on("now")) {
        change["Now"] = true;
    }
    const ApiPath path{"operator", "store", "verification"};
    const auto status = change.empty() ? api.get(path) : api.put(path, {}, std::move(change));
    NL_TRY_VOID_OR(status, "Error");
    print_verification(context, *status);
    if (context.on("now")) {
        context.line(
            "\nThe verification runs in the background, within the limit. `top` reports any damage."
        );
    }
    return 0;
}

}  // namespace

void add_store_verify_command(Registry& registry) {
    registry
        .add("operator store verify", "Show or limit the verification of backups", run_store_verify)
        .help(
            "Shows how far the verification of backups has come, or changes its limit. The cluster "
            "reads the backups of every volume once a week, one volume after another, and `top` "
            "reports lost or damaged data. It reads at most 1 GiB a day by default, so large "
            "backups take longer."
        )
        .example("operator store verify")
        .example("operator store verify -limit 10GiB")
        .text_flag(
            "limit", "How much may be read from the store in a day; off ends the verification."
        )
        .bool_flag("now", "Start the next round now, instead of when it is due.");
}

}  // namespace nl::cli
