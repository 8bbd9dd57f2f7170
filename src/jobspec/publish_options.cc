#include "jobspec/publish_options.h"

#include "base/letters.h"
#include "base/size_text.h"
#include "routing/network.h"
#include "routing/route.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <set>

namespace nl::jobspec {
namespace {

constexpr Duration kDefaultDrainTimeout = seconds(30);
constexpr std::int64_t kRateCountMax = 1'000'000;
/// The options are copied into each instance's registration, which every node receives.
constexpr std::size_t kPublishOptionBytesMax = std::size_t{16} << 10;

bool is_alphanumeric_or(std::string_view text, std::string_view others) {
    return std::ranges::all_of(text, [&](char c) {
        return (lower_case(c) >= 'a' && lower_case(c) <= 'z') || (c >= '0' && c <= '9') ||
               others.contains(c);
    });
}

Result<void> check_response_header(const std::string& name, const std::string& value) {
    constexpr std::array<std::string_view, 9> kReserved{
        "connection",
        "content-encoding",
        "content-length",
        "host",
        "keep-alive",
        "proxy-connection",
        "te",
        "transfer-encoding",
        "upgrade"
    };
    if (name.empty() || !is_alphanumeric_or(name, "-_.")) {
        return fail(ErrorCode::InvalidArgument, "headers: \"{}\" is not a valid header name", name);
    }
    if (std::ranges::find(kReserved, lower_case(name)) != kReserved.end()) {
        return fail(
            ErrorCode::InvalidArgument, "headers: {} is managed by the load balancer", name
        );
    }
    if (std::ranges::any_of(value, [](char c) {
            return static_cast<unsigned char>(c) < ' ' || c == '\x7f';
        })) {
        return fail(
            ErrorCode::InvalidArgument,
            "headers: the value of {} contains a line break or control character",
            name
        );
    }
    return {};
}

/// A higher cost would let a few wrong passwords block all logins on a node.
bool is_affordable_bcrypt(std::string_view hash) {
    constexpr std::size_t kLength = 60;
    if (hash.size() != kLength) {
        return false;
    }
    const std::string_view cost = hash.substr(4, 2);
    return (hash.starts_with("$2a$") || hash.starts_with("$2b$") || hash.starts_with("$2y$")) &&
           cost.find_first_not_of("0123456789") == std::string_view::npos && cost >= "04" &&
           cost <= "14" && hash[6] == '$' && is_alphanumeric_or(hash.substr(7), "./");
}

Result<void> read_basic_auth(const std::vector<std::string>& lines, routing::Options& out) {
    for (const std::string& line : lines) {
        const std::size_t colon = line.find(':');
        if (colon == 0 || colon == std::string::npos ||
            !is_affordable_bcrypt(line.substr(colon + 1))) {
            return fail(
                ErrorCode::InvalidArgument,
                "basic_auth entry {} must be \"USER:HASH\" with a bcrypt hash of cost 4 to 14: "
                "create it with `htpasswd -nB USER`",
                out.users.size() + 1
            );
        }
        if (!out.users.emplace(line.substr(0, colon), line.substr(colon + 1)).second) {
            return fail(
                ErrorCode::InvalidArgument,
                "basic_auth lists user \"{}\" twice",
                line.substr(0, colon)
            );
        }
    }
    return {};
}

Result<void> read_request_limits(const model::ServicePublish& publish, routing::Options& out) {
    if (const std::string_view rate = publish.rate_limit; !rate.empty()) {
        const std::string_view unit(
            std::from_chars(rate.begin(), rate.end(), out.rate_count).ptr, rate.end()
        );
        for (const auto& [name, period] :
             {std::pair("/s", seconds(1)), {"/m", minutes(1)}, {"/h", hours(1)}}) {
            if (unit == name) {
                out.rate_period = period;
            }
        }
        if (out.rate_period == Duration{} || out.rate_count < 1 || out.rate_count > kRateCountMax) {
            return fail(
                ErrorCode::InvalidArgument,
                "rate_limit \"{}\" must be 1 to {} requests per s, m or h, such as \"100/m\"",
                rate,
                kRateCountMax
            );
        }
    }
    if (!publish.max_body_size.empty()) {
        out.max_body_bytes = parse_size(publish.max_body_size).value_or(0);
        if (out.max_body_bytes == 0) {
            return fail(
                ErrorCode::InvalidArgument,
                "max_body_size \"{}\" must be a positive size, such as \"10MB\"",
                publish.max_body_size
            );
        }
    }
    return {};
}

Result<void> check_option_duration(std::string_view name, Duration value, Duration limit) {
    if (value != Duration{} && (value < seconds(1) || value > limit)) {
        return fail(ErrorCode::InvalidArgument, "{} must be from 1s to {}", name, to_string(limit));
    }
    return {};
}

Result<void> check_redirects(const model::ServicePublish& publish) {
    std::set<std::string> hosts;
    for (const std::string& host : publish.hosts) {
        hosts.insert(lower_case(host));
    }
    for (const std::string& host : publish.redirect_from) {
        if (publish.hosts.empty() || publish.hosts.front().starts_with('*')) {
            return fail(
                ErrorCode::InvalidArgument,
                "redirect_from redirects to the first of hosts, which must be a name without a "
                "wildcard"
            );
        }
        if (host.empty() || (!host.contains("${") && !routing::read_host(host))) {
            return fail(
                ErrorCode::InvalidArgument, "redirect_from: \"{}\" is not a valid host name", host
            );
        }
        if (hosts.contains(lower_case(host))) {
            return fail(
                ErrorCode::InvalidArgument, "\"{}\" is in both hosts and redirect_from", host
            );
        }
    }
    return {};
}

}  // namespace

std::vector<const model::ServicePublish*> publish_blocks(const model::TaskGroup& group) {
    std::vector<const model::ServicePublish*> blocks;
    const auto add = [&](const std::vector<model::Service>& services) {
        for (const model::Service& service : services) {
            for (const model::ServicePublish& block : service.publish) {
                blocks.push_back(&block);
            }
        }
    };
    add(group.services);
    for (const model::Task& task : group.tasks) {
        add(task.services);
    }
    return blocks;
}

bool has_publish_options(const model::TaskGroup& group) {
    return std::ranges::any_of(publish_blocks(group), [](const model::ServicePublish* block) {
        return *block !=
               model::ServicePublish{block->hosts, block->path, block->strip_path, block->port};
    });
}

Result<routing::Options> publish_options(const model::ServicePublish& publish) {
    routing::Options out{
        .compress = publish.compress,
        .headers = publish.headers,
        .hsts = publish.hsts,
        .allow_ips = publish.allow_ips,
        .response_timeout = publish.response_timeout,
        .sticky = publish.sticky,
        .maintenance = publish.maintenance,
        .access_log = publish.access_log,
        .buffer_requests = publish.buffer_requests,
        .rewrite_redirects = publish.rewrite_redirects,
        .allow_preflight = publish.allow_preflight
    };
    if (publish.allow_preflight && publish.basic_auth.empty()) {
        return fail(ErrorCode::InvalidArgument, "allow_preflight requires basic_auth");
    }
    if (publish.rewrite_redirects.value_or(false) && !publish.strip_path) {
        return fail(ErrorCode::InvalidArgument, "rewrite_redirects requires strip_path");
    }
    for (const auto& [name, value] : publish.headers) {
        NL_TRY_VOID(check_response_header(name, value));
    }
    for (const std::string& text : publish.allow_ips) {
        if (const auto network = routing::Network::parse(text); !network) {
            return fail(ErrorCode::InvalidArgument, "allow_ips: {}", network.error().message);
        }
    }
    NL_TRY_VOID(read_basic_auth(publish.basic_auth, out));
    NL_TRY_VOID(read_request_limits(publish, out));
    NL_TRY_VOID(check_redirects(publish));
    NL_TRY_VOID(check_option_duration("hsts", publish.hsts, hours(10L * 365 * 24)));
    NL_TRY_VOID(check_option_duration("response_timeout", publish.response_timeout, hours(24)));
    NL_TRY_VOID(
        check_option_duration("drain_timeout", publish.drain_timeout.value_or(Duration{}), hours(1))
    );
    if (publish.port != 0 && out != routing::Options{.allow_ips = publish.allow_ips}) {
        return fail(
            ErrorCode::InvalidArgument,
            "a TCP port supports only the options allow_ips and drain_timeout"
        );
    }
    if (const std::size_t size = encode(out).size(); size > kPublishOptionBytesMax) {
        return fail(
            ErrorCode::InvalidArgument,
            "maintenance, headers, basic_auth and allow_ips total {} bytes, but the limit is {}",
            size,
            kPublishOptionBytesMax
        );
    }
    return out;
}

bool has_stop_deadline(const model::Job& job, const model::TaskGroup& group) {
    return (job.multiregion && job.multiregion->failover) ||
           group.stop_after_client_disconnect.value_or(Duration{}) > Duration{} ||
           (group.disconnect &&
            group.disconnect->stop_on_client_after.value_or(Duration{}) > Duration{});
}

Duration drain_timeout(
    const model::Job& job, const model::TaskGroup& group, const model::ServicePublish& publish
) {
    if (has_stop_deadline(job, group)) {
        return {};
    }
    // The successor of a sole instance starts only after it has stopped, so one open WebSocket
    // would keep the site down. TCP clients hold idle connections, which never finish.
    const bool has_substitute = group.count != 1 || (group.update && group.update->canary > 0);
    return publish.drain_timeout.value_or(
        has_substitute && publish.port == 0 ? kDefaultDrainTimeout : Duration{}
    );
}

}  // namespace nl::jobspec
