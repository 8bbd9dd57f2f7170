#pragma once
// The registry protocol, as docker, podman and skopeo speak it, answered by the routes of images.
// It stands behind three listeners: an agent's API, a node's relay and that of `deploy`. Each says
// who asks; the servers decide what they may. Repositories are NAMESPACE/NAME.
// Owns the uploads, and threads that begin with the first request. Any thread.
// Source: OCI distribution specification 1.1.

#include "agent/images/image_client.h"
#include "agent/images/registry_uploads.h"
#include "drivers/workers.h"
#include "io/http/server.h"

#include <atomic>
#include <memory>
#include <string>

namespace nl::agent {

/// Whether the path is one of the protocol's.
bool is_registry_path(std::string_view path);
/// Of "Authorization: Basic"; "" without one.
std::string basic_password(const api::Request& request);
/// 401, which makes a client send its password.
api::Response registry_challenge(std::string_view message);

class RegistryFront {
public:
    /// `upload_folder`: as RegistryUploads takes it.
    explicit RegistryFront(std::string upload_folder) : uploads_(std::move(upload_folder)) {}
    ~RegistryFront() { stop(); }
    RegistryFront(const RegistryFront&) = delete;
    RegistryFront& operator=(const RegistryFront&) = delete;

    /// For io::http::Limits::body_sink_for.
    io::http::BodySink body_sink(std::string_view method, std::string_view path);
    /// Returns at once. `client` gets its namespace from the path. With `checks_token` the first
    /// question of a client, "/v2/", is answered by whether its token is one.
    void serve(
        api::Request request,
        std::shared_ptr<io::http::Responder> responder,
        ImageClient client,
        bool checks_token = false
    );
    /// Waits for its threads.
    void stop();
    /// For waiting_for().
    bool is_stopping() const { return is_stopping_; }

private:
    RegistryUploads uploads_;
    std::atomic<bool> is_stopping_{false};
    /// Their queue is bounded by the listener's connections.
    drivers::Workers workers_{"registry", 12};
};

}  // namespace nl::agent
