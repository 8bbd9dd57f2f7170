#include "cli/runs/usage_totals.h"

#include "cli/output/format.h"

#include <map>

namespace nl::cli {

Result<int> print_usage_totals(Context& context, const Value::List& runs) {
    constexpr double kSecondsPerHour = 3600;
    struct Held {
        std::int64_t runs{0};
        double core_hours{0};
        double gpu_hours{0};
    };
    std::map<std::pair<std::string, std::string>, Held> by_user;
    for (const Doc run : runs) {
        Held& held = by_user[{run["Namespace"].text(), run["SubmitterName"].text()}];
        ++held.runs;
        held.core_hours += run["CoreSeconds"].number() / kSecondsPerHour;
        held.gpu_hours += run["GPUSeconds"].number() / kSecondsPerHour;
    }
    Value::List totals;
    for (const auto& [key, held] : by_user) {
        totals.emplace_back(Value::Map{
            {"Namespace", key.first},
            {"User", key.second},
            {"Runs", held.runs},
            {"CoreHours", held.core_hours},
            {"GPUHours", held.gpu_hours}
        });
    }
    if (context.wants_object()) {
        return context.print_object(totals);
    }
    const auto in_hours = [](Doc value) { return fmt::format("{:.2f}", value.number()); };
    context.ui().line(
        totals.empty() ? "No runs"
                       : table_of(
                             totals,
                             {{"Namespace", "Namespace"},
                              {"User", "User"},
                              {"Runs", "Runs", &Doc::integer_text},
                              {"Core Hours", "CoreHours", in_hours},
                              {"GPU Hours", "GPUHours", in_hours}}
                         )
    );
    return 0;
}

}  // namespace nl::cli
