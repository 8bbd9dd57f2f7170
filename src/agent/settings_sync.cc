#include "agent/settings_sync.h"

#include "agent/config/cluster_settings.h"
#include "agent/config/value_options.h"
#include "agent/http/buffered_response.h"
#include "api/handling/stored_settings.h"
#include "base/letters.h"
#include "io/clock.h"
#include "io/files.h"
#include "io/log.h"
#include "wire/value_json.h"

#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <utility>

namespace nl::agent {
namespace {

constexpr const char* kSettingsCacheFile = "/settings.json";
/// Contains the node's secret, with which the load balancer reads certificates.
constexpr const char* kSettingsTokenFile = "/node.token";
/// Lets the response to the change reach its client before the agent restarts.
constexpr Duration kSettingsRestartDelay = milliseconds(500);
/// Servers restart this far apart, so that a majority stays up.
constexpr Duration kServerRestartSpacing = seconds(5);
constexpr Duration kSettingsRetry = seconds(2);
/// The retry interval if the servers are too old, or the cache cannot be written.
constexpr Duration kSettingsSlowRetry = seconds(30);

}  // namespace

SettingsSync::SettingsSync(Config local, std::function<Result<void>()> check_files)
    : local_(std::move(local)),
      check_files_(std::move(check_files)),
      is_server_(local_.server && local_.server->enabled == true),
      is_node_(local_.client && local_.client->enabled == true),
      directory_(
          local_.data_dir.value_or("").empty() ? "" : *local_.data_dir + "/cluster-settings"
      ) {
    api::cluster_settings_validator() = [](const ValueMap& sections) -> Result<void> {
        NL_TRY_VOID(config_of_settings(sections));
        return {};
    };
    // A missing or damaged cache is fetched again.
    const std::string text =
        directory_.empty() ? "" : io::read_file(directory_ + kSettingsCacheFile).value_or("");
    if (const auto cache = wire::parse_json(text); cache && cache->as_map() != nullptr) {
        wanted_ = block_option(*cache->as_map(), "Wanted");
        working_ = block_option(*cache->as_map(), "Working");
    }
}

Result<Config> SettingsSync::combined(const ValueMap& sections) const {
    Config out = local_;
    if (!sections.empty()) {
        NL_TRY(const Config shared, config_of_settings(without_mistyped_settings(sections)));
        out = merge(shared, local_);
    }
    if (is_node_ && !wanted_.empty()) {
        out.client->meta[api::kSettingsDigestMeta] = api::settings_digest(wanted_);
    }
    // A server with managed_tls uses its admin token instead.
    if (is_node_ && api::publishes_https(sections) && !(is_server_ && local_.managed_tls)) {
        out.client->publish.try_emplace("token_file", directory_ + kSettingsTokenFile);
    }
    return out;
}

Result<void> SettingsSync::save(const ValueMap& wanted) const {
    NL_TRY_VOID(io::make_directories(directory_, 0700));
    return io::write_file_atomic(
        directory_ + kSettingsCacheFile,
        wire::write_json(ValueMap{{"Wanted", wanted}, {"Working", working_}})
    );
}

Result<void> SettingsSync::start(const std::function<Result<void>(Config)>& start_agent) {
    auto config = combined(wanted_);
    is_trying_ = wanted_ != working_;
    const Result<void> started =
        config ? start_agent(std::move(*config)) : std::unexpected(config.error());
    if (!std::exchange(is_trying_, false)) {
        NL_TRY_VOID(started);
    } else if (started) {
        working_ = wanted_;
        if (const auto saved = save(wanted_); !saved) {
            io::log_warn(
                "agent", "failed to store the cluster settings: {}", saved.error().message
            );
        }
    } else {
        const std::string& problem = started.error().message;
        io::log_error(
            "agent", "failed to apply the cluster settings; using the previous ones: {}", problem
        );
        NL_TRY(Config previous, combined(working_));
        if (is_node_) {
            previous.client->meta[api::kSettingsProblemMeta] = problem;
        }
        NL_TRY_VOID(start_agent(std::move(previous)));
    }
    is_started_ = true;
    return {};
}

void SettingsSync::read_from_state(const api::Context& context) {
    if (!context.state || context.cluster.leader_peer() == nullptr) {
        return;
    }
    replay_until_ = std::min(replay_until_, context.cluster.last_log_index);
    if (context.cluster.applied_index < replay_until_) {
        return;
    }
    if (auto stored = api::stored_cluster_settings(context)) {
        const std::lock_guard lock(mutex_);
        latest_ = api::settings_for_roles(std::move(stored->sections), true, is_node_);
    }
}

void SettingsSync::request_from_servers(ApiPump& pump, const ClientHost& node) {
    api::Request request;
    {
        const std::lock_guard lock(mutex_);
        if (io::now() < next_request_) {
            return;
        }
        next_request_ = Instant::max();
        request.query = {{"index", query_index_}};
    }
    request.method = "GET";
    request.path = request.raw_path = "/v1/cluster/settings/node/" + node.node_id().str();
    request.headers.push_back({"x-nomad-token", node.node_secret().str()});
    pump.serve(
        std::move(request),
        std::make_shared<BufferedResponse>([self = shared_from_this()](const api::Response& response
                                           ) { self->receive(response); })
    );
}

void SettingsSync::receive(const api::Response& response) {
    const std::lock_guard lock(mutex_);
    const auto sections = wire::parse_json(response.body);
    query_index_ = "0";
    if (response.status != 200 || !sections || sections->as_map() == nullptr) {
        next_request_ = io::now() + (response.status == 404 ? kSettingsSlowRetry : kSettingsRetry);
        return;
    }
    for (const auto& [name, value] : response.headers) {
        if (lower_case(name) == "x-nomad-index") {
            query_index_ = value;
        }
    }
    latest_ = *sections->as_map();
    next_request_ = {};
}

void SettingsSync::poll(ApiPump& pump, const ClientHost* node) {
    if (directory_.empty() || !is_started_ || needs_restart_) {
        return;
    }
    std::int64_t servers_before = 0;
    if (is_server_) {
        const api::Context context = pump.backend().context();
        read_from_state(context);
        servers_before = std::ranges::count_if(context.cluster.peers, [&](const api::Peer& peer) {
            return peer.id < context.cluster.self;
        });
    } else if (node != nullptr && !node->connected_to().empty()) {
        request_from_servers(pump, *node);
    }
    std::unique_lock lock(mutex_);
    const ValueMap latest = latest_.value_or(wanted_);
    lock.unlock();
    if (node != nullptr && !has_token_file_ && api::publishes_https(latest)) {
        has_token_file_ =
            io::make_directories(directory_, 0700) &&
            io::write_file_atomic(directory_ + kSettingsTokenFile, node->node_secret().str());
    }
    if (latest == wanted_) {
        restart_at_.reset();
        return;
    }
    if (!restart_at_) {
        restart_at_ = io::now() + kSettingsRestartDelay + kServerRestartSpacing * servers_before;
    }
    if (io::now() < *restart_at_) {
        return;
    }
    const Result<void> checked = check_files_();
    if (const auto saved = checked ? save(latest) : checked; !saved) {
        io::log_error(
            "agent", "cannot apply the new cluster settings yet: {}", saved.error().message
        );
        restart_at_ = io::now() + kSettingsSlowRetry;
        return;
    }
    io::log_info("agent", "restarting to apply the new cluster settings");
    needs_restart_ = true;
    ::kill(::getpid(), SIGHUP);
}

}  // namespace nl::agent
