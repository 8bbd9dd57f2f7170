#pragma once
// Services a group or task offers, and their checks.
// Field names follow Nomad's JSON (docs: Nomad API, version 2.0); see base/fields.h for what is
// made from the lists. A field named *_time or *_at of integer type holds nanoseconds since the
// Unix epoch unless said otherwise; absent text is "". Plain values, no behaviour.

#include "base/codec.h"
#include "model/enums.h"
#include "model/job/connect.h"
#include "model/job/task_blocks.h"

#include <optional>
#include <string>
#include <vector>

namespace nl::model {

template <template <class> class F>
struct CheckRestartOf {
    std::int64_t limit{};
    F<Duration> grace{};
    bool ignore_warnings{};

    NL_FIELDS(CheckRestartOf, (1, limit), (2, grace), (3, ignore_warnings))
};
using CheckRestart = CheckRestartOf<Set>;
using CheckRestartSpec = CheckRestartOf<Opt>;

template <template <class> class F>
struct ServiceCheckOf {
    std::string name{};
    std::string type{};
    std::string command{};
    std::vector<std::string> args{};
    std::string path{};
    std::string protocol{};
    std::string port_label{};
    bool expose{};
    std::string address_mode{};
    Duration interval{};
    Duration timeout{};
    std::string initial_status{};
    std::string notes{};
    std::string tls_server_name{};
    bool tls_skip_verify{};
    std::string method{};
    Map<std::vector<std::string>> header{};
    Box<CheckRestartOf<F>> check_restart{};
    std::string grpc_service{};
    bool grpc_use_tls{};
    std::string task_name{};
    std::int64_t success_before_passing{};
    std::int64_t failures_before_critical{};
    std::int64_t failures_before_warning{};
    std::string body{};
    std::string on_update{};
    std::string advertise{};

    NL_FIELDS(
        ServiceCheckOf,
        (1, name),
        (2, type),
        (3, command),
        (4, args),
        (5, path),
        (6, protocol),
        (7, port_label),
        (8, expose),
        (9, address_mode),
        (10, interval),
        (11, timeout),
        (12, initial_status),
        (13, notes),
        (14, tls_server_name),
        (15, tls_skip_verify),
        (16, method),
        (17, header),
        (18, check_restart),
        (19, grpc_service),
        (20, grpc_use_tls),
        (21, task_name),
        (22, success_before_passing),
        (23, failures_before_critical),
        (24, failures_before_warning),
        (25, body),
        (26, on_update),
        (27, advertise)
    )
};
using ServiceCheck = ServiceCheckOf<Set>;
using ServiceCheckSpec = ServiceCheckOf<Opt>;

struct ServiceWeights {
    std::int64_t passing{};
    std::int64_t warning{};

    NL_FIELDS(ServiceWeights, (1, passing), (2, warning))
};

/// Under which names the agents that publish services (client { publish }) answer for this one.
struct ServicePublish {
    /// None: any name.
    std::vector<std::string> hosts{};
    /// This path and what is below it.
    std::string path{};
    /// Instances are asked without it.
    bool strip_path{};
    /// A TCP port instead of hosts and a path.
    std::int64_t port{};
    /// Host names that are redirected to the first of `hosts`.
    std::vector<std::string> redirect_from{};
    bool compress{};
    /// Response headers. An empty value removes the header.
    StringMap headers{};
    Duration hsts{};
    /// Lines of an htpasswd file: "user:hash".
    std::vector<std::string> basic_auth{};
    std::vector<std::string> allow_ips{};
    /// Requests per client address, such as "100/m".
    std::string rate_limit{};
    /// A size, such as "10MB".
    std::string max_body_size{};
    Duration response_timeout{};
    std::optional<Duration> drain_timeout{};
    bool sticky{};
    /// An HTML page that is served instead of the service.
    std::string maintenance{};
    bool access_log{};
    /// Whether a request body without a length is collected first. Unset: unless it is a stream.
    std::optional<bool> buffer_requests{};
    /// CORS preflight requests need no password.
    bool allow_preflight{};
    /// Whether redirects get the stripped path back. Unset: if they lead nowhere without it.
    std::optional<bool> rewrite_redirects{};

    NL_FIELDS(
        ServicePublish,
        (1, hosts),
        (2, path),
        (3, strip_path),
        (4, port),
        (5, redirect_from),
        (6, compress),
        (7, headers),
        (8, hsts),
        (9, basic_auth),
        (10, allow_ips),
        (11, rate_limit),
        (12, max_body_size),
        (13, response_timeout),
        (14, drain_timeout),
        (15, sticky),
        (16, maintenance),
        (17, access_log),
        (18, buffer_requests),
        (19, allow_preflight),
        (20, rewrite_redirects)
    )
};

template <template <class> class F>
struct ServiceOf {
    std::string name{};
    std::string task_name{};
    std::string port_label{};
    std::string address_mode{};
    std::string address{};
    bool enable_tag_override{};
    std::vector<std::string> tags{};
    std::vector<std::string> canary_tags{};
    std::vector<ServiceCheckOf<F>> checks{};
    Box<ConsulConnectOf<F>> connect{};
    StringMap meta{};
    StringMap canary_meta{};
    Box<ServiceWeights> weights{};
    StringMap tagged_addresses{};
    std::string namespace_{};
    std::string on_update{};
    std::string provider{};
    std::string cluster{};
    Box<WorkloadIdentity> identity{};
    std::string kind{};
    Box<CheckRestartOf<F>> check_restart{};
    std::vector<ServicePublish> publish{};
    /// Who may call the service on the private network. Empty means its own namespace.
    std::vector<std::string> allow{};

    NL_FIELDS(
        ServiceOf,
        (1, name),
        (2, task_name),
        (3, port_label),
        (4, address_mode),
        (5, address),
        (6, enable_tag_override),
        (7, tags),
        (8, canary_tags),
        (9, checks),
        (10, connect),
        (11, meta),
        (12, canary_meta),
        (13, weights),
        (14, tagged_addresses),
        (15, namespace_),
        (16, on_update),
        (17, provider),
        (18, cluster),
        (19, identity),
        (20, kind),
        (21, check_restart),
        (22, publish),
        (23, allow)
    )
};
using Service = ServiceOf<Set>;
using ServiceSpec = ServiceOf<Opt>;

}  // namespace nl::model

namespace nl::codec {
extern template const StructType& struct_type<model::Service>();
}  // namespace nl::codec
