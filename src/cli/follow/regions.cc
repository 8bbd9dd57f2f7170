#include "cli/follow/regions.h"

#include "cli/output/tables.h"

namespace nl::cli {

std::vector<std::string> regions_of(Doc job) {
    std::vector<std::string> out;
    for (const Value& region : job["Multiregion"]["Regions"].list()) {
        out.push_back(Doc(region)["Name"].text());
    }
    return out;
}

void show_regions(const Context& context, Api& api, Doc job) {
    const std::vector<std::string> regions = regions_of(job);
    if (regions.empty()) {
        return;
    }
    const bool moves = !job["Multiregion"]["Failover"].is_null();
    std::vector<Row> rows{{"Region", "ID", "Status"}};
    if (moves) {
        rows[0] = {"Region", "Status", "Description"};
    }
    for (const std::string& region : regions) {
        const auto response = api.probe({"job", job["ID"].text(), "regions"}, {{"region", region}});
        std::string status = response ? Doc(*response)["Status"].text() : "unknown";
        std::string more =
            response ? Doc(*response)["Description"].text() : response.error().message;
        if (!response && response.error().code == ErrorCode::NotFound) {
            status = "without the job";
            more.clear();
        }
        if (moves) {
            rows.push_back({region, std::move(status), std::move(more)});
            continue;
        }
        const std::string deployment = response ? Doc(*response)["DeploymentID"].text() : "";
        rows.push_back(
            {region,
             deployment.empty() ? "" : short_id(deployment, context.id_length()),
             response || more.empty() ? std::move(status) : fmt::format("{} ({})", status, more)}
        );
    }
    context.ui().section(moves ? "Regions" : "Multiregion Deployment");
    context.ui().line(table(rows));
}

void use_region_of_evaluation(Api& api, Doc job, const std::string& evaluation) {
    std::vector<std::string> regions = regions_of(job);
    if (regions.empty() || evaluation.empty()) {
        return;
    }
    regions.insert(regions.begin(), api.settings().region);
    for (const std::string& region : regions) {
        Query query;
        if (!region.empty()) {
            query.emplace_back("region", region);
        }
        if (api.probe({"evaluation", evaluation}, std::move(query))) {
            api.use_region(region);
            return;
        }
    }
}

}  // namespace nl::cli
