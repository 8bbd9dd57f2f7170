#include "slurm/update.h"

#include "base/failure.h"
#include "base/letters.h"
#include "base/strings.h"
#include "base/value.h"

#include <algorithm>
#include <array>

namespace nl::slurm {
namespace {

/// Returns the values by their full keys. TimeLimit+=30 is read as TimeLimit=+30.
Result<StringMap> read_update_settings(std::span<const std::string> words) {
    constexpr std::array<std::string_view, 5> kKeys{
        "jobid", "timelimit", "nodename", "state", "reason"
    };
    constexpr std::size_t kAbbreviationMin = 3;
    StringMap out;
    for (std::size_t i = 0; i < words.size(); ++i) {
        const auto parts = strings::split(words[i], "=", 2);
        const std::string_view given = strings::trim_right(parts[0], "+-");
        const auto key = std::ranges::find_if(kKeys, [&](std::string_view one) {
            return given.size() >= kAbbreviationMin && one.starts_with(lower_case(given));
        });
        if (key == kKeys.end()) {
            return failure(
                "\"{}\" cannot be changed: only a job's TimeLimit, and a node's State and Reason",
                given
            );
        }
        if (parts.size() == 1 && ++i == words.size()) {
            return failure("{} needs a value", given);
        }
        const std::string_view value = parts.size() == 2 ? parts[1] : std::string_view(words[i]);
        out[std::string(*key)] = fmt::format("{}{}", parts[0].substr(given.size()), value);
    }
    return out;
}

Result<Update> read_job_update(const std::string& jobs, std::string_view limit) {
    Update out;
    NL_TRY(out.jobs, parse_job_references(jobs));
    out.sign = limit.starts_with('+') ? 1 : limit.starts_with('-') ? -1 : 0;
    NL_TRY_OR(out.time, parse_time_limit(limit.substr(out.sign == 0 ? 0 : 1)), "TimeLimit");
    return out;
}

Result<Update> read_node_update(StringMap settings) {
    Update out{.reason = settings["reason"]};
    NL_TRY_OR(out.nodes, expand_host_list(settings["nodename"]), "NodeName");
    if (out.nodes.empty()) {
        return failure("NodeName needs a value");
    }
    const std::string state = lower_case(settings["state"]);
    out.drains = state == "drain";
    if (!out.drains && state != "resume" && state != "undrain" && state != "idle") {
        return failure("State={} is not supported: use DRAIN or RESUME", settings["state"]);
    }
    if (out.drains && out.reason.empty()) {
        return failure("a drain needs a reason, as in Reason=\"new disk\"");
    }
    return out;
}

}  // namespace

Result<Update> parse_update(std::span<const std::string> words) {
    NL_TRY(StringMap settings, read_update_settings(words));
    const bool has_job = settings.contains("jobid");
    const bool has_limit = settings.contains("timelimit");
    if (has_job && has_limit && settings.size() == 2) {
        return read_job_update(settings.at("jobid"), settings.at("timelimit"));
    }
    if (!has_job && !has_limit && settings.contains("nodename") && settings.contains("state")) {
        return read_node_update(std::move(settings));
    }
    return failure("update needs JobId and TimeLimit, or NodeName and State");
}

}  // namespace nl::slurm
