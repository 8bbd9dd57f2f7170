#include "agent/config/client_options.h"

#include "agent/config/value_options.h"
#include "base/letters.h"
#include "drivers/driver_setup.h"

#include <unistd.h>

#include <algorithm>
#include <string_view>

namespace nl::agent {

StringMap host_environment() {
    StringMap out;
    for (char** entry = environ; *entry != nullptr; ++entry) {
        const std::string_view text = *entry;
        const std::size_t equals = text.find('=');
        if (equals != std::string_view::npos) {
            out.emplace(text.substr(0, equals), text.substr(equals + 1));
        }
    }
    return out;
}

StringMap task_host_environment(const StringMap& options, StringMap own) {
    StringMap out = std::move(own);
    std::vector<std::string> denied = drivers::default_denied_env();
    for (const char* key : {"env.blacklist", "env.denylist"}) {
        if (const auto at = options.find(key); at != options.end()) {
            denied = split_list(at->second);
        }
    }
    for (const std::string& name : denied) {
        out.erase(name);
    }
    return out;
}

StringMap shared_host_environment(const StringMap& options, bool strict, const StringMap& own) {
    StringMap out = task_host_environment(options, own);
    std::erase_if(out, [&](const auto& variable) {
        const auto& [name, value] = variable;
        const std::string lower = lower_case(name);
        const bool is_proxy = lower == "http_proxy" || lower == "https_proxy" ||
                              lower == "ftp_proxy" || lower == "all_proxy" || lower == "no_proxy";
        const bool is_locale = name == "LANG" || name == "LANGUAGE" || name.starts_with("LC_");
        const bool is_harmless = is_locale || name == "TZ" || (is_proxy && !value.contains('@'));
        return name != "PATH" && name != "HOME" && (strict || !is_harmless);
    });
    if (const auto allowed = options.find("env.allowlist"); allowed != options.end()) {
        for (const std::string& name : split_list(allowed->second)) {
            if (const auto at = own.find(name); at != own.end()) {
                out.insert(*at);
            }
        }
    }
    return out;
}

bool shares_node_credentials(const StringMap& options) {
    const auto at = options.find(drivers::kNodeCredentialsOption);
    return at != options.end() && at->second == "true";
}

std::vector<std::string> split_list(const std::string& text) {
    std::vector<std::string> out;
    for (std::size_t at = 0; at <= text.size();) {
        const std::size_t comma = std::min(text.find(',', at), text.size());
        std::string item = text.substr(at, comma - at);
        std::erase(item, ' ');
        if (!item.empty()) {
            out.push_back(std::move(item));
        }
        at = comma + 1;
    }
    return out;
}

std::vector<std::string> split_path(const std::string& text) {
    std::vector<std::string> out;
    for (std::size_t from = 0; from < text.size();) {
        const std::size_t colon = std::min(text.find(':', from), text.size());
        if (colon > from) {
            out.push_back(text.substr(from, colon - from));
        }
        from = colon + 1;
    }
    return out;
}

drivers::ArtifactOptions artifact_options(
    const ValueMap& block, const std::string& http_address, bool dev
) {
    drivers::ArtifactOptions out;
    out.http_read_timeout = time_option(block, "http_read_timeout", out.http_read_timeout);
    out.http_max_bytes = size_option(block, "http_max_size", out.http_max_bytes);
    out.gcs_timeout = time_option(block, "gcs_timeout", out.gcs_timeout);
    out.git_timeout = time_option(block, "git_timeout", out.git_timeout);
    out.hg_timeout = time_option(block, "hg_timeout", out.hg_timeout);
    out.s3_timeout = time_option(block, "s3_timeout", out.s3_timeout);
    out.extract.max_bytes = size_option(block, "decompression_size_limit", out.extract.max_bytes);
    out.extract.max_files =
        size_option(block, "decompression_file_count_limit", out.extract.max_files);
    out.allow_file = flag_option(block, "allow_file", out.allow_file);
    out.egress_allow = list_option(block, "egress_allow").value_or(std::vector<std::string>());
    if (dev) {
        // One's own machine, but not the agent itself.
        out.egress_allow.insert(out.egress_allow.end(), {"127.0.0.0/8", "::1/128"});
    }
    std::string names = text_option(block, "set_environment_variables");
    std::ranges::replace(names, ' ', ',');
    const StringMap own = host_environment();
    for (const std::string& name : split_list(names)) {
        if (const auto at = own.find(name); at != own.end()) {
            out.environment.insert(*at);
        }
    }
    out.known_hosts = drivers::known_hosts_of_agent(own);
    const std::string port = http_address.substr(http_address.rfind(':') + 1);
    for (const char* host : {"127.0.0.1:", "::1:"}) {
        out.egress_deny_ports.push_back(host + port);
    }
    out.egress_deny_ports.push_back(http_address);
    return out;
}

void read_user_rules(const StringMap& options, client::RunnerSettings& settings) {
    if (const auto at = options.find("outputs.patience"); at != options.end()) {
        settings.output_timeout = parse_duration(at->second).value_or(settings.output_timeout);
    }
    for (const char* key : {"user.blacklist", "user.denylist"}) {
        if (const auto at = options.find(key); at != options.end()) {
            settings.denied_users = split_list(at->second);
        }
    }
    if (const auto at = options.find("user.checked_drivers"); at != options.end()) {
        settings.user_checked_drivers = split_list(at->second);
    }
}

namespace {

/// `name { min = "5s" max = "4m" }`.
model::WaitConfig wait_option(const ValueMap& block, const char* name) {
    const ValueMap wait = first_block_option(block, name);
    model::WaitConfig out;
    for (const auto& [key, field] : {std::pair("min", &out.min), std::pair("max", &out.max)}) {
        if (const Duration given = time_option(wait, key, {}); given.ns > 0) {
            *field = given;
        }
    }
    return out;
}

}  // namespace

void read_template_rules(const ValueMap& block, client::RunnerSettings& settings) {
    for (const char* key : {"function_blacklist", "function_denylist"}) {
        if (auto denied = list_option(block, key)) {
            settings.template_denied = std::move(*denied);
        }
    }
    settings.template_wait = wait_option(block, "wait");
    settings.template_wait_bounds = wait_option(block, "wait_bounds");
    settings.template_sandbox = !flag_option(block, "disable_file_sandbox", false);
}

}  // namespace nl::agent
