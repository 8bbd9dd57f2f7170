#include "release/losses.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

namespace nl::release {
namespace {

/// A service that stays needs its data at the same path. That of a removed one may go to any other.
bool is_still_mounted(const Inventory& next, const std::string& service, const MountedData& data) {
    if (const auto same = next.find(service); same != next.end()) {
        return std::ranges::any_of(same->second.data, [&](const MountedData& one) {
            return one.source == data.source && one.target == data.target;
        });
    }
    return std::ranges::any_of(next, [&](const auto& other) {
        return std::ranges::count(other.second.data, data.source, &MountedData::source) > 0;
    });
}

std::string way_to_keep_data(
    const LossFacts& facts, const std::string& service, const MountedData& data
) {
    const auto next = facts.next.find(service);
    if (!facts.is_compose || !data.is_anonymous || next == facts.next.end()) {
        return "restore that mount";
    }
    if (std::ranges::count(next->second.data, data.target, &MountedData::target) == 0 &&
        next->second.count > 1) {
        return "return to one replica, because replicas cannot share an anonymous volume";
    }
    return fmt::format(
        "mount a volume there that has \"name: {}\" under the project's volumes", data.source
    );
}

void name_lost_data(
    const LossFacts& facts, const std::string& service, std::vector<std::string>& out
) {
    for (const MountedData& data : facts.running.at(service).data) {
        if (is_still_mounted(facts.next, service, data)) {
            continue;
        }
        const std::optional<bool> has_files = facts.has_files(data);
        const std::string warning = fmt::format(
            "{} no longer mounts {}{} at {}. {} on the node. To keep using them, {}.",
            service,
            data.source.starts_with('/') ? "" : "the volume ",
            data.source,
            data.target,
            has_files.has_value() ? "Its files stay" : "Any files in it stay",
            way_to_keep_data(facts, service, data)
        );
        // Replicas in one group each have the same mounts.
        if (has_files.value_or(true) && std::ranges::count(out, warning) == 0) {
            out.push_back(warning);
        }
    }
}

}  // namespace

std::vector<std::string> name_losses(const LossFacts& facts) {
    std::vector<std::string> out;
    for (const auto& [service, running] : facts.running) {
        name_lost_data(facts, service, out);
        if (!facts.next.contains(service)) {
            if (running.count > 0) {
                out.push_back(fmt::format(
                    "The count of {} falls from {} to 0. To keep it, restore {}.",
                    service,
                    running.count,
                    facts.is_compose ? "the service, its replicas or its -profile"
                                     : "it in the job file"
                ));
            }
            continue;
        }
        const ServiceInventory& next = facts.next.at(service);
        if (next.count < running.count) {
            out.push_back(fmt::format(
                "The count of {0} falls from {1} to {2}. To keep it, set {3} to {1}.",
                service,
                running.count,
                next.count,
                facts.is_compose ? "its replicas" : "count in the job file"
            ));
        }
        std::vector<std::string> values;
        std::ranges::set_difference(running.values, next.values, std::back_inserter(values));
        if (!values.empty()) {
            out.push_back(fmt::format(
                "{} no longer gets {}. To keep a value, restore its line in {}.",
                service,
                fmt::join(values, ", "),
                facts.is_compose ? "the env file or the Compose file" : "the job file"
            ));
        }
        if (running.has_gpu && !next.has_gpu) {
            out.push_back(fmt::format(
                "{} no longer gets a GPU. To keep it, reserve one with {}.",
                service,
                facts.is_compose ? "gpus" : "a device block"
            ));
        }
    }
    return out;
}

}  // namespace nl::release
