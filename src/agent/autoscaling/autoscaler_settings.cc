#include "agent/autoscaling/autoscaler_settings.h"

#include "agent/config/value_options.h"

#include <fmt/ranges.h>

#include <algorithm>
#include <string_view>
#include <utility>

namespace nl::agent {
namespace {

constexpr std::string_view kPrometheus = "prometheus";
constexpr Duration kTimeoutMax = minutes(1);

template <class... Args>
std::unexpected<Error> wrong(
    std::string_view where, fmt::format_string<Args...> format, Args&&... args
) {
    return fail(
        ErrorCode::InvalidArgument,
        "{}: {}",
        where,
        fmt::format(format, std::forward<Args>(args)...)
    );
}

Result<void> check_keys(
    std::string_view where, const ValueMap& block, std::initializer_list<std::string_view> known
) {
    for (const auto& [key, value] : block) {
        if (std::ranges::find(known, key) == known.end()) {
            return wrong(where, "{} is unknown; there are {}", key, fmt::join(known, ", "));
        }
    }
    return {};
}

Result<void> read_time(
    std::string_view where, const ValueMap& block, std::string_view key, Duration most, Duration& to
) {
    if (!block.contains(key)) {
        return {};
    }
    const std::string text = text_option(block, key);
    const auto parsed = parse_duration(text);
    if (!parsed || parsed->ns <= 0 || *parsed > most) {
        return wrong(
            where,
            "{} = \"{}\" is no time such as \"30s\", or is more than {}",
            key,
            text,
            to_string(most)
        );
    }
    to = *parsed;
    return {};
}

/// Words and truth values alike: that block's values are texts where it comes from.
Result<bool> read_flag(std::string_view where, const ValueMap& block, std::string_view key) {
    const std::string text = text_option(block, key);
    if (text.empty() || text == "true" || text == "false") {
        return text == "true" || flag_option(block, key, false);
    }
    return wrong(where, "{} = \"{}\" must be true or false", key, text);
}

Result<void> add_header(
    std::string_view where, std::string_view name, const Value& value, StringMap& to
) {
    const std::string* text = value.as_string();
    const bool is_name = !name.empty() && std::ranges::all_of(name, [](char c) {
        return (c >= '0' && c <= '9') || (c >= 'A' && c <= 'Z') || (c >= 'a' && c <= 'z') ||
               c == '-' || c == '_';
    });
    if (text == nullptr || !is_name || text->find_first_of("\r\n") != std::string::npos) {
        return wrong(where, "header_{} is no header with one line of text", name);
    }
    to[std::string(name)] = *text;
    return {};
}

Result<PrometheusSettings> read_prometheus(
    std::string_view name, const std::string& where, const ValueMap& config
) {
    PrometheusSettings out;
    out.name = name;
    constexpr std::string_view kHeader = "header_";
    ValueMap rest = config;
    for (const auto& [key, value] : config) {
        if (key.starts_with(kHeader)) {
            NL_TRY_VOID(add_header(where, key.substr(kHeader.size()), value, out.headers));
            rest.erase(key);
        }
    }
    NL_TRY_VOID(check_keys(
        where,
        rest,
        {"address",
         "basic_auth_user",
         "basic_auth_password",
         "basic_auth_password_file",
         "ca_cert",
         "skip_verify",
         "timeout",
         "header_*"}
    ));
    out.address = text_option(config, "address");
    while (out.address.ends_with('/')) {
        out.address.pop_back();
    }
    if (!out.address.starts_with("http://") && !out.address.starts_with("https://")) {
        return wrong(where, "address must be set, such as \"http://127.0.0.1:9090\"");
    }
    if (out.address.find_first_of("@?# \r\n") != std::string::npos) {
        return wrong(
            where,
            "address must be scheme, host, port and path: use basic_auth_user for credentials"
        );
    }
    out.user = text_option(config, "basic_auth_user");
    out.password = text_option(config, "basic_auth_password");
    out.password_file = text_option(config, "basic_auth_password_file");
    if (!out.password.empty() && !out.password_file.empty()) {
        return wrong(where, "set one of basic_auth_password and basic_auth_password_file");
    }
    out.ca_file = text_option(config, "ca_cert");
    NL_TRY(const bool skips, read_flag(where, config, "skip_verify"));
    out.verifies = !skips;
    NL_TRY_VOID(read_time(where, config, "timeout", kTimeoutMax, out.timeout));
    return out;
}

Result<void> read_apm(const jobspec::LabelledBlock& apm, AutoscalerSettings& out) {
    const std::string where = fmt::format("autoscaler apm \"{}\"", apm.label);
    if (apm.content == nullptr) {
        return wrong("autoscaler", "apm must be blocks with names: apm \"prometheus\" {{ ... }}");
    }
    NL_TRY_VOID(check_keys(where, *apm.content, {"driver", "config", "args"}));
    std::string driver = text_option(*apm.content, "driver");
    if (driver.empty()) {
        driver = apm.label;
    }
    if (driver == jobspec::kNomadSource) {
        // The servers measure that themselves.
        return {};
    }
    if (driver != kPrometheus) {
        return wrong(where, "driver \"{}\" is not supported; there is {}", driver, kPrometheus);
    }
    NL_TRY(
        PrometheusSettings one,
        read_prometheus(apm.label, where, block_option(*apm.content, "config"))
    );
    if (std::ranges::find(out.options.sources, one.name) != out.options.sources.end()) {
        return wrong(where, "there are two of that name");
    }
    out.options.sources.push_back(one.name);
    out.sources.push_back(std::move(one));
    return {};
}

}  // namespace

Result<AutoscalerSettings> autoscaler_settings(const ValueMap& block) {
    constexpr std::string_view kWhere = "autoscaler";
    constexpr Duration kDay = hours(24);
    AutoscalerSettings out;
    NL_TRY_VOID(check_keys(kWhere, block, {"enabled", "dry_run", "apm", "policy"}));
    NL_TRY(out.options.enabled, read_flag(kWhere, block, "enabled"));
    NL_TRY(out.options.dry_run, read_flag(kWhere, block, "dry_run"));
    if (const auto apms = block.find("apm"); apms != block.end()) {
        for (const jobspec::LabelledBlock& apm : jobspec::labelled_blocks(&apms->second)) {
            NL_TRY_VOID(read_apm(apm, out));
        }
    }
    if (out.sources.size() > kScalingSourcesMax) {
        return wrong(
            kWhere,
            "{} apm blocks are given, and {} are allowed",
            out.sources.size(),
            kScalingSourcesMax
        );
    }
    const ValueMap policy = block_option(block, "policy");
    constexpr std::string_view kPolicy = "autoscaler policy";
    NL_TRY_VOID(check_keys(kPolicy, policy, {"default_cooldown", "default_evaluation_interval"}));
    NL_TRY_VOID(read_time(kPolicy, policy, "default_cooldown", kDay, out.options.cooldown));
    NL_TRY_VOID(
        read_time(kPolicy, policy, "default_evaluation_interval", kDay, out.options.interval)
    );
    return out;
}

}  // namespace nl::agent
