#include "agent/config/server_settings.h"

#include "agent/config/features/autoscaler_settings.h"
#include "agent/config/features/image_settings.h"
#include "agent/config/value_options.h"
#include "base/saturate.h"

#include <algorithm>
#include <array>
#include <thread>

namespace nl::agent {
namespace {

constexpr std::int64_t kPriorityDefault = 50;
constexpr std::int64_t kPriorityMaxLeast = 100;
constexpr std::int64_t kPriorityMaxMost = 32'766;

template <class T>
void take(const std::optional<T>& from, T& to) {
    if (from) {
        to = *from;
    }
}

void take_size(std::int64_t from, std::size_t& to) {
    if (from > 0) {
        to = static_cast<std::size_t>(from);
    }
}

/// Nodes come to a new leader within this, unless they are gone, too.
constexpr Duration kReconnectGrace = seconds(1);

}  // namespace

server::LeaderOptions leader_options(const Config& config) {
    server::LeaderOptions out;
    out.reconnect_grace = kReconnectGrace;
    out.workers = std::max<std::size_t>(1, std::thread::hardware_concurrency());
    if (!config.server) {
        return out;
    }
    const ServerConfig& s = *config.server;
    // None: the other servers schedule while this one leads.
    if (s.num_schedulers && *s.num_schedulers >= 0) {
        out.workers = static_cast<std::size_t>(*s.num_schedulers);
    }
    take(s.job_gc_threshold, out.gc.job_threshold);
    take(s.eval_gc_threshold, out.gc.eval_threshold);
    take(s.batch_eval_gc_threshold, out.gc.batch_eval_threshold);
    take(s.node_gc_threshold, out.gc.node_threshold);
    out.gc.keeps_nodes = config.managed_tls && !s.node_gc_threshold;
    take(s.deployment_gc_threshold, out.gc.deployment_threshold);
    take(s.acl_token_gc_threshold, out.gc.acl_token_threshold);
    take(s.job_gc_interval, out.gc.interval);
    if (s.job_tracked_versions && *s.job_tracked_versions > 0) {
        out.deployments.keep_versions = static_cast<std::uint32_t>(*s.job_tracked_versions);
    }
    take(s.min_heartbeat_ttl, out.heartbeats.min_ttl);
    take(s.heartbeat_grace, out.heartbeats.grace);
    take(s.failover_heartbeat_ttl, out.heartbeats.failover_ttl);
    if (s.max_heartbeats_per_second) {
        out.heartbeats.max_per_second =
            std::max<std::int64_t>(1, saturate_to_int64(*s.max_heartbeats_per_second));
    }
    server::RejectionOptions& rejections = out.plans.rejections;
    rejections.enabled = flag_option(s.plan_rejection_tracker, "enabled", rejections.enabled);
    take_size(number_option(s.plan_rejection_tracker, "node_threshold", 0), rejections.threshold);
    rejections.window = time_option(s.plan_rejection_tracker, "node_window", rejections.window);
    return out;
}

api::ServerLimits server_limits(const Config& config) {
    api::ServerLimits out;
    if (!config.server) {
        return out;
    }
    const ServerConfig& s = *config.server;
    if (s.job_default_priority.value_or(0) != 0) {
        out.job_priority_default = *s.job_default_priority;
    }
    out.job_change_mode_default = s.job_default_change_mode.value_or("");
    if (s.job_max_priority.value_or(0) != 0) {
        out.job_priority_max = *s.job_max_priority;
    }
    take(s.job_max_count, out.job_count_max);
    take(s.job_max_queued, out.job_queued_max);
    if (const auto size = parse_size(s.job_max_source_size.value_or(""))) {
        out.job_source_max = *size;
    }
    out.events = s.enable_event_broker.value_or(true);
    out.introduction_ttl =
        time_option(s.client_introduction, "default_identity_ttl", out.introduction_ttl);
    out.introduction_ttl_max =
        time_option(s.client_introduction, "max_identity_ttl", out.introduction_ttl_max);
    out.fuzzy_search = flag_option(s.search, "fuzzy_enabled", out.fuzzy_search);
    take_size(number_option(s.search, "limit_query", 0), out.fuzzy_scan_max);
    take_size(number_option(s.search, "limit_results", 0), out.fuzzy_matches_max);
    take_size(number_option(s.search, "min_term_length", 0), out.fuzzy_term_min);
    if (const auto scaling = autoscaler_settings(config.autoscaler);
        scaling && scaling->options.enabled) {
        out.scaling_sources = scaling->options.sources;
    }
    return out;
}

std::optional<model::SchedulerConfiguration> first_scheduler_config(const Config& config) {
    if (!config.server || !config.server->default_scheduler_config) {
        return std::nullopt;
    }
    const DefaultSchedulerConfig& given = *config.server->default_scheduler_config;
    model::SchedulerConfiguration out;
    out.scheduler_algorithm = given.scheduler_algorithm.value_or("binpack");
    out.memory_oversubscription_enabled = given.memory_oversubscription_enabled.value_or(false);
    out.reject_job_registration = given.reject_job_registration.value_or(false);
    out.pause_eval_broker = given.pause_eval_broker.value_or(false);
    model::PreemptionConfig& preemption = out.preemption_config.ensure();
    preemption.system_scheduler_enabled = true;
    if (given.preemption_config) {
        const PreemptionSettings& p = *given.preemption_config;
        take(p.system_scheduler_enabled, preemption.system_scheduler_enabled);
        take(p.sysbatch_scheduler_enabled, preemption.sys_batch_scheduler_enabled);
        take(p.batch_scheduler_enabled, preemption.batch_scheduler_enabled);
        take(p.service_scheduler_enabled, preemption.service_scheduler_enabled);
    }
    return out;
}

std::optional<model::AutopilotConfiguration> first_autopilot_config(const Config& config) {
    if (config.autopilot.empty()) {
        return std::nullopt;
    }
    const ValueMap& given = config.autopilot;
    model::AutopilotConfiguration out;
    out.cleanup_dead_servers = flag_option(given, "cleanup_dead_servers", true);
    out.last_contact_threshold = time_option(given, "last_contact_threshold", milliseconds(200));
    out.max_trailing_logs = number_option(given, "max_trailing_logs", 250);
    out.min_quorum = number_option(given, "min_quorum", 0);
    out.server_stabilization_time = time_option(given, "server_stabilization_time", seconds(10));
    return out;
}

Result<void> check_server(const ServerConfig& server) {
    NL_TRY_VOID(image_settings(server, nullptr));
    if (!server.encrypt.value_or("").empty()) {
        NL_TRY_VOID(gossip_key(*server.encrypt));
    }
    const std::int64_t most =
        server.job_max_priority.value_or(0) == 0 ? kPriorityMaxLeast : *server.job_max_priority;
    if (most < kPriorityMaxLeast || most > kPriorityMaxMost) {
        return fail(
            ErrorCode::InvalidArgument,
            "job_max_priority cannot be {}. Must be between {} and {}",
            most,
            kPriorityMaxLeast,
            kPriorityMaxMost
        );
    }
    const std::int64_t usual = server.job_default_priority.value_or(0);
    if (usual != 0 && (usual < kPriorityDefault || usual >= most)) {
        return fail(
            ErrorCode::InvalidArgument,
            "job_default_priority cannot be {}. Must be between {} and {}",
            usual,
            kPriorityDefault,
            most
        );
    }
    if (const std::string mode = server.job_default_change_mode.value_or("");
        !mode.empty() && mode != "restart" && mode != "rollout") {
        return fail(
            ErrorCode::InvalidArgument,
            "job_default_change_mode \"{}\" is neither \"restart\" nor \"rollout\"",
            mode
        );
    }
    if (server.job_max_source_size && !parse_size(*server.job_max_source_size)) {
        return fail(
            ErrorCode::InvalidArgument,
            "job_max_source_size \"{}\" is not a size such as \"1M\"",
            *server.job_max_source_size
        );
    }
    constexpr std::array<std::string_view, 3> kAlgorithms{"", "binpack", "spread"};
    const std::string algorithm =
        server.default_scheduler_config
            ? server.default_scheduler_config->scheduler_algorithm.value_or("")
            : "";
    if (std::ranges::find(kAlgorithms, algorithm) == kAlgorithms.end()) {
        return fail(
            ErrorCode::InvalidArgument,
            "default_scheduler_config.scheduler_algorithm must be \"binpack\" or \"spread\", not "
            "\"{}\"",
            algorithm
        );
    }
    return {};
}

Result<Bytes> gossip_key(const std::string& text) {
    const auto key = base64_decode(text);
    if (!key || (key->size() != 16 && key->size() != 24 && key->size() != 32)) {
        return fail(
            ErrorCode::InvalidArgument,
            "server.encrypt must be 16, 24 or 32 bytes in base64: create a key with `operator gossip keyring generate`"
        );
    }
    return *key;
}

}  // namespace nl::agent
