#include "agent/config/features/autoscaler_settings.h"

#include "agent/config/block_reader.h"

#include <algorithm>
#include <utility>

namespace nl::agent {
namespace {

constexpr std::string_view kPrometheus = "prometheus";

void allow_scaling_keys(BlockReader& in, const Words& keys) {
    in.allow_only(keys, "", " is unknown");
}

void read_scaling_time(BlockReader& in, std::string_view key, Duration most, Duration& out) {
    const std::string complaint =
        "must be a duration such as \"30s\", and at most " + to_string(most);
    in.time(key, out, nanoseconds(1), most, complaint);
}

/// Accepts strings as well as booleans, because Nomad Autoscaler uses strings here.
bool read_scaling_flag(BlockReader& in, std::string_view key) {
    if (const std::string text = in.text(key); !text.empty() && text != "true" && text != "false") {
        in.reject_value(key, "must be true or false");
    }
    return in.flag(key, false);
}

/// Takes the keys `header_NAME` out of `config`.
StringMap take_headers(BlockReader& apm, ValueMap& config) {
    constexpr std::string_view kHeader = "header_";
    StringMap out;
    for (auto at = config.lower_bound(kHeader);
         at != config.end() && at->first.starts_with(kHeader);
         at = config.erase(at)) {
        const std::string name = at->first.substr(kHeader.size());
        if (is_header_line(name, at->second)) {
            out[name] = *at->second.as_string();
        } else {
            apm.refuse("header_{} must be a valid header with a single-line string value", name);
        }
    }
    return out;
}

PrometheusSettings read_prometheus(BlockReader& apm, std::string_view name) {
    PrometheusSettings out;
    out.name = name;
    ValueMap config = apm.block("config");
    out.headers = take_headers(apm, config);
    BlockReader in(apm, std::move(config));
    allow_scaling_keys(
        in,
        {"address",
         "basic_auth_user",
         "basic_auth_password",
         "basic_auth_password_file",
         "ca_cert",
         "skip_verify",
         "timeout",
         "header_*"}
    );
    out.address = in.text("address");
    while (out.address.ends_with('/')) {
        out.address.pop_back();
    }
    if (!out.address.starts_with("http://") && !out.address.starts_with("https://")) {
        in.refuse("address must be set, such as \"http://127.0.0.1:9090\"");
    }
    if (out.address.find_first_of("@?# \r\n") != std::string::npos) {
        in.refuse(
            "address may contain only a scheme, host, port and path: use basic_auth_user for "
            "credentials"
        );
    }
    out.user = in.text("basic_auth_user");
    out.password = in.text("basic_auth_password");
    out.password_file = in.text("basic_auth_password_file");
    if (!out.password.empty() && !out.password_file.empty()) {
        in.refuse("set only one of basic_auth_password and basic_auth_password_file");
    }
    out.ca_file = in.text("ca_cert");
    out.verifies = !read_scaling_flag(in, "skip_verify");
    read_scaling_time(in, "timeout", minutes(1), out.timeout);
    return out;
}

void read_apm(BlockReader& autoscaler, const jobspec::LabelledBlock& apm, AutoscalerSettings& out) {
    if (apm.content == nullptr) {
        autoscaler.refuse("apm must be a labeled block: apm \"prometheus\" {{ ... }}");
        return;
    }
    BlockReader in(autoscaler, *apm.content, fmt::format("autoscaler apm \"{}\"", apm.label));
    allow_scaling_keys(in, {"driver", "config", "args"});
    std::string driver = in.text("driver");
    if (driver.empty()) {
        driver = apm.label;
    }
    if (driver == jobspec::kNomadSource) {
        // This source is built in.
        return;
    }
    if (driver != kPrometheus) {
        in.refuse("driver \"{}\" is not supported; use {}", driver, kPrometheus);
    }
    PrometheusSettings one = read_prometheus(in, apm.label);
    if (std::ranges::find(out.options.sources, one.name) != out.options.sources.end()) {
        in.refuse("duplicate apm name");
    }
    out.options.sources.push_back(one.name);
    out.sources.push_back(std::move(one));
}

}  // namespace

Result<AutoscalerSettings> autoscaler_settings(const ValueMap& block) {
    BlockReader in("autoscaler", block);
    AutoscalerSettings out;
    out.options.enabled = read_scaling_flag(in, "enabled");
    out.options.dry_run = read_scaling_flag(in, "dry_run");
    for (const jobspec::LabelledBlock& apm : jobspec::labelled_blocks(in.value("apm"))) {
        read_apm(in, apm, out);
    }
    if (out.sources.size() > kScalingSourcesMax) {
        in.refuse("too many apm blocks: {} (limit {})", out.sources.size(), kScalingSourcesMax);
    }
    BlockReader policy(in, in.block("policy"), "autoscaler policy");
    allow_scaling_keys(policy, {"default_cooldown", "default_evaluation_interval"});
    read_scaling_time(policy, "default_cooldown", hours(24), out.options.cooldown);
    read_scaling_time(policy, "default_evaluation_interval", hours(24), out.options.interval);
    NL_TRY_VOID(in.verdict());
    return out;
}

}  // namespace nl::agent
