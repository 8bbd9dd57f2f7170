// Serves assets that the current version of a service does not have, from the cache or from an
// instance of another version.
#include "balancer/session.h"
#include "io/clock.h"
#include "routing/assets.h"

namespace nl::balancer {

/// Returns "" if the request's asset must not be cached.
std::string Session::asset_url() const {
    if (!routing::is_versioned_asset(to_.path)) {
        return {};
    }
    const routing::Entry& entry = view_->entry;
    return fmt::format(
        "{} {} {}{}{}", entry.owner.namespace_, entry.job, to_.host, to_.path, to_.query
    );
}

bool Session::replace_missing_asset(const Head& response) {
    const Head& request = request_.head();
    if (!routing::is_asset(to_.path) || view_->entry.job.empty() ||
        request[request.method] != "GET" || request.body != BodyKind::None) {
        return false;
    }
    // Servers of single-page applications respond to unknown paths with the application's page.
    const bool is_missing =
        response.status == 404 ||
        (response.status == 200 && response.value("content-type").starts_with("text/html"));
    if (is_asking_other_version_) {
        const bool has_failed = is_missing || response.status >= 400;
        if (has_failed) {
            ask_other_version();
        }
        return has_failed;
    }
    AssetCache& cache = worker_.shared().assets;
    const std::string url = asset_url();
    if (!is_missing) {
        // A password that the load balancer checks is also checked before a copy is served.
        const bool is_authorized = !request.value("authorization").empty() &&
                                   (options() == nullptr || options()->users.empty());
        if (const Duration lifetime =
                url.empty() ? Duration{} : shared_lifetime(request, is_authorized, response);
            lifetime > Duration{}) {
            recording_ =
                cache.record(url, request, response, view_->entry.version, lifetime, io::now());
        }
        return false;
    }
    refresh_view();
    replay_ = cache.find(url, request, view_->entry.version, io::now());
    if (replay_) {
        release_upstream(false);
        Head head = replay_->head;
        head.set("Age", std::to_string((io::now() - replay_->generated_at).ms() / 1000));
        start_response(head);
        response_bytes_left_ = replay_->body.size();
        stage_ = Stage::Replaying;
        again_ = true;
        return true;
    }
    if (versions_asked_ >= view_->other_versions.size()) {
        return false;
    }
    ask_other_version();
    return true;
}

void Session::ask_other_version() {
    release_upstream(false);
    times_sent_ = 0;
    is_asking_other_version_ = true;
    while (versions_asked_ < view_->other_versions.size()) {
        if (connect(view_->other_versions[versions_asked_++])) {
            return;
        }
    }
    // No version has the file, so the client gets the current version's error page.
    is_asking_other_version_ = false;
    choose_instance();
}

void Session::replay_asset() {
    const std::string_view body = replay_->body;
    while (client_.has_buffer_space()) {
        const std::string_view chunk =
            body.substr(body.size() - response_bytes_left_, Link::kWaitingMax);
        response_bytes_left_ -= chunk.size();
        send_body(chunk, response_bytes_left_ == 0);
        deadline_ = io::now() + worker_.limits().body_timeout;
        if (response_bytes_left_ == 0) {
            measure(replay_->head.status);
            end_exchange();
            return;
        }
    }
}

void Session::record_asset(std::string_view chunk, bool is_last) {
    recording_->asset.body += chunk;
    if (recording_->asset.body.size() > AssetCache::kAssetBytesMax) {
        recording_.reset();
    } else if (is_last) {
        worker_.shared().assets.store(std::move(*recording_));
    }
}

}  // namespace nl::balancer
