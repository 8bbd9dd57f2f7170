#include "release/protection.h"

#include "compose/hcl_text.h"
#include "release/job_parts.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

namespace nl::release {
namespace {

constexpr std::string_view kPublishOpening = " publish {\n";

struct Site {
    std::vector<std::string> hosts{};
    std::string path{};
    Protection protection{};
};

std::vector<Site> sites_of(const model::Job& job) {
    std::vector<Site> out;
    for (const model::TaskGroup& group : job.task_groups) {
        for (const model::Service* service : services_of(group)) {
            for (const model::ServicePublish& publish : service->publish) {
                out.push_back(
                    {publish.hosts,
                     publish.path == "/" ? "" : publish.path,
                     {publish.basic_auth, publish.allow_ips}}
                );
            }
        }
    }
    return out;
}

/// Returns the one of `sites`, which is not empty, that gets the visitors of `old`.
const Site& successor_of(const Site& old, const std::vector<Site>& sites) {
    const auto rank = [&](const Site& one) {
        return std::pair(
            std::ranges::find_first_of(one.hosts, old.hosts) != one.hosts.end(),
            one.path == old.path
        );
    };
    return *std::ranges::max_element(sites, {}, rank);
}

}  // namespace

std::optional<Protection> protection_of(const model::Job& job) {
    const std::vector<Site> sites = sites_of(job);
    const auto first =
        std::ranges::find_if(sites, [](const Site& site) { return !site.protection.empty(); });
    if (first != sites.end()) {
        return first->protection;
    }
    return sites.empty() ? std::nullopt : std::optional(Protection());
}

bool has_site(std::string_view text) {
    return text.contains(kPublishOpening);
}

std::string with_protection(std::string text, const Protection& protection) {
    const std::size_t at = text.find(kPublishOpening);
    if (at == std::string::npos) {
        return text;
    }
    const std::string indent(at - text.rfind('\n', at) + 2, ' ');
    std::string lines;
    for (const auto& [key, list] :
         {std::pair("basic_auth", &protection.basic_auth),
          std::pair("allow_ips", &protection.allow_ips)}) {
        std::vector<std::string> literals;
        for (const std::string& entry : *list) {
            literals.push_back(compose::hcl_raw_text(entry));
        }
        if (!literals.empty()) {
            lines += fmt::format("{}{} = [{}]\n", indent, key, fmt::join(literals, ", "));
        }
    }
    return text.insert(at + kPublishOpening.size(), lines);
}

std::vector<std::string> name_lost_protection(const model::Job& running, const model::Job& next) {
    std::vector<std::string> out;
    const std::vector<Site> sites = sites_of(next);
    for (const Site& old : sites.empty() ? std::vector<Site>() : sites_of(running)) {
        const Protection& kept = successor_of(old, sites).protection;
        const std::string name = (old.hosts.empty() ? "The site" : old.hosts.front()) + old.path;
        if (!old.protection.basic_auth.empty() && kept.basic_auth.empty()) {
            out.push_back(fmt::format(
                "{} no longer asks for a password. To keep it, restore basic_auth in the job file.",
                name
            ));
        }
        if (!old.protection.allow_ips.empty() && kept.allow_ips.empty()) {
            out.push_back(fmt::format(
                "{} now accepts every address. To keep its filter, restore allow_ips in the job "
                "file.",
                name
            ));
        }
    }
    return out;
}

}  // namespace nl::release
