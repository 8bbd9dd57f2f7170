#include "agent/publishing/balancer_process.h"

#include "agent/config/features/publish_settings.h"
#include "agent/publishing/access_log.h"
#include "agent/publishing/balancer_handover.h"
#include "agent/publishing/balancer_metrics.h"
#include "io/clock.h"
#include "io/files.h"
#include "supervisor/service_group.h"

#include <poll.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <csignal>
#include <cstdio>
#include <mutex>
#include <utility>

namespace nl::agent {
namespace {

/// The time for running requests to finish when publishing stops.
constexpr Duration kBalancerStopGrace = seconds(5);
/// The time for WebSockets, downloads and TCP connections to finish after a handover.
constexpr Duration kHandoverGrace = hours(24);
/// Routes become outdated without an agent, so they are not served forever.
constexpr Duration kBalancerOrphanTime = hours(24);
constexpr int kBalancerPollMilliseconds = 1000;
constexpr std::size_t kBalancerWarningsMax = 100;

class BalancerProcess {
public:
    void run() {
        while (!grace_) {
            std::array<pollfd, 2> ready{{{agent_.fd(), POLLIN, 0}, {handover_.get(), POLLIN, 0}}};
            ::poll(ready.data(), ready.size(), kBalancerPollMilliseconds);
            if (ready[0].revents != 0 && !serve_agent()) {
                agent_ = {};
                orphaned_at_ = io::now();
            }
            if (ready[1].revents != 0 && serve_successor()) {
                grace_ = kHandoverGrace;
            } else if (!agent_ && !is_needed()) {
                grace_ = kBalancerStopGrace;
            }
        }
        handover_.reset();
        if (proxy_) {
            proxy_->stop(*grace_);
        }
    }

private:
    bool is_needed() const {
        // The socket disappears when the data directory is deleted.
        return proxy_ && state_.table && !state_.table->routes.empty() &&
               io::exists(kHandoverSocket) && io::now() - orphaned_at_ < kBalancerOrphanTime;
    }

    bool serve_successor() {
        const LocalChannel successor(
            io::UniqueFd(::accept4(handover_.get(), nullptr, nullptr, SOCK_CLOEXEC))
        );
        return hand_over(successor, proxy_->listeners(), state_).has_value();
    }

    Result<void> serve_agent() {
        NL_TRY(const Bytes message, agent_.receive());
        NL_TRY(BalancerRequest request, decode<BalancerRequest>(message));
        BalancerResponse response;
        if (request.setup) {
            if (const auto started = start(*request.setup, response); !started) {
                response.error = started.error().message;
                grace_ = Duration{};
                return agent_.send(encode(response));
            }
        }
        apply(std::move(request.update), response);
        if (request.wants_metrics) {
            response.metrics = encode_metrics(metrics_.collect(*proxy_));
        }
        if (request.stop) {
            grace_ = kBalancerStopGrace;
        }
        {
            const std::lock_guard lock(mutex_);
            response.warnings = std::exchange(warnings_, {});
        }
        return agent_.send(encode(response));
    }

    Result<void> start(const BalancerSetup& setup, BalancerResponse& response) {
        NL_TRY(PublishSettings settings, publish_settings(setup.settings));
        balancer::ProxyOptions& options = settings.proxy;
        options.bind_timeout = setup.bind_timeout;
        options.meter_of = std::bind_front(&BalancerMetrics::meter_of, &metrics_);
        options.log_access = std::bind_front(&AccessLog::append, &access_log_);
        options.warn = std::bind_front(&BalancerProcess::warn, this);

        Predecessor predecessor = Predecessor::find(".");
        for (const auto* addresses : {&options.http, &options.https, &options.tcp}) {
            for (const std::string& address : *addresses) {
                if (auto listener = predecessor.listeners.extract(address)) {
                    options.inherited.emplace(address, listener.mapped().release());
                }
            }
        }
        if (!predecessor.listeners.empty()) {
            // An address that is no longer configured may overlap with a new one.
            predecessor.listeners.clear();
            predecessor.retire();
        }
        NL_TRY(proxy_, balancer::Proxy::start(std::move(options)));
        response.addresses = proxy_->addresses();
        response.inherited = predecessor.state;
        apply(std::move(predecessor.state), response);
        NL_TRY(handover_, LocalChannel::listen(kHandoverSocket));
        predecessor.retire();
        return {};
    }

    /// Certificates go first, because the first table makes the proxy accept connections.
    void apply(BalancerState update, BalancerResponse& response) {
        if (update.certificates) {
            balancer::Certificates& certificates = proxy_->certificates();
            const CertificateSet& set = *update.certificates;
            certificates.challenges().replace(set.thumbprint, set.digests);
            for (const std::string& problem :
                 certificates.replace(set.certificates, set.kept_before, set.kept_after)) {
                warn(problem);
            }
            response.certificates = certificates.in_use(set.kept_before, set.certificates.size());
            apply_certificate_update(state_.certificates, set);
        }
        if (update.table) {
            const auto table = decode_table(*update.table);
            proxy_->publish(table);
            metrics_.keep_only(*table);
            state_.table = std::move(update.table);
        }
    }

    /// Queues a message for the agent's log. Thread-safe.
    void warn(const std::string& message) {
        const std::lock_guard lock(mutex_);
        if (warnings_.size() < kBalancerWarningsMax) {
            warnings_.push_back(message);
        }
    }

    LocalChannel agent_{io::UniqueFd(::dup(STDIN_FILENO))};
    io::UniqueFd handover_;
    Instant orphaned_at_;
    /// Set when the process is to exit.
    std::optional<Duration> grace_;
    BalancerState state_;
    std::mutex mutex_;
    std::vector<std::string> warnings_;
    BalancerMetrics metrics_;
    AccessLog access_log_{"."};
    /// Declared last, because its threads use the other members.
    std::unique_ptr<balancer::Proxy> proxy_;
};

void detach_from_agent() {
    ::setsid();
    supervisor::leave_service_cgroup();
    sigset_t none;
    sigemptyset(&none);
    ::sigprocmask(SIG_SETMASK, &none, nullptr);
    static_cast<void>(std::signal(SIGPIPE, SIG_IGN));
}

}  // namespace

int run_balancer_process(const std::string& directory) {
    ::prctl(PR_SET_NAME, "nl-publish");
    detach_from_agent();
    // The handover socket gives out private keys.
    ::umask(0077);
    if (::chdir(directory.c_str()) != 0) {
        std::perror(directory.c_str());
        return 1;
    }
    if (rlimit files{}; ::getrlimit(RLIMIT_NOFILE, &files) == 0) {
        files.rlim_cur = files.rlim_max;
        ::setrlimit(RLIMIT_NOFILE, &files);
    }
    BalancerProcess().run();
    return 0;
}

}  // namespace nl::agent
