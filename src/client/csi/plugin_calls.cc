#include "client/csi/plugin_calls.h"

#include "request/remote_errors.h"

#include <algorithm>
#include <utility>

namespace nl::client {
namespace {

using protocol::CsiMethod;

void respond_to_server(
    CsiContext& c, std::uint64_t number, const Result<protocol::CsiAnswer>& response
) {
    if (number == 0) {
        return;
    }
    protocol::CallEnd end{.call = number};
    if (response) {
        c.out.send.emplace_back().call_data = protocol::CallData{number, encode(*response)};
    } else {
        end.error = static_cast<std::uint64_t>(response.error().code) + 1;
        end.message = response.error().message;
        end.reason = request::reason_name(response.error().reason);
    }
    c.out.send.emplace_back().call_end = std::move(end);
}

bool changes_storage(CsiMethod method) {
    return method != CsiMethod::ListVolumes && method != CsiMethod::ListSnapshots &&
           method != CsiMethod::ValidateVolumeCapabilities;
}

bool is_same_subject(const protocol::CsiRequest& a, const protocol::CsiRequest& b) {
    return a.volume.namespace_ == b.volume.namespace_ && a.volume.id == b.volume.id &&
           a.external_node_id == b.external_node_id && a.snapshot.id == b.snapshot.id;
}

}  // namespace

void PluginCalls::add(std::uint64_t number, protocol::CsiRequest request) {
    calls_.push_back({number, std::move(request)});
}

void PluginCalls::cancel(std::uint64_t number) {
    for (Call& call : calls_) {
        call.number = call.number == number ? 0 : call.number;
    }
    std::erase_if(calls_, [](const Call& call) { return call.number == 0 && call.id == 0; });
}

void PluginCalls::session_lost() {
    for (Call& call : calls_) {
        call.number = 0;
    }
    cancel(0);
}

bool PluginCalls::on_done(CsiContext& c, const CsiDone& done) {
    const auto at = std::ranges::find(calls_, done.id, &Call::id);
    if (at == calls_.end()) {
        return false;
    }
    if (done.result) {
        respond_to_server(c, at->number, done.answer);
    } else {
        respond_to_server(c, at->number, std::unexpected(done.result.error()));
    }
    calls_.erase(at);
    return true;
}

void PluginCalls::advance(CsiContext& c, const PluginTable& plugins, const VolumeMounts& mounts) {
    deadline_ = Instant::max();
    for (auto at = calls_.begin(); at != calls_.end();) {
        at = at->id == 0 && begin(c, *at, plugins, mounts) ? calls_.erase(at) : std::next(at);
    }
}

bool PluginCalls::begin(
    CsiContext& c, Call& call, const PluginTable& plugins, const VolumeMounts& mounts
) {
    protocol::CsiRequest& request = call.request;
    if (request.method == CsiMethod::AwaitUnmounted) {
        const auto remains = mounts.unmount_status(request.alloc_id, request.volume.id);
        if (!remains) {
            respond_to_server(c, call.number, protocol::CsiAnswer{});
        } else if (!remains->empty()) {
            respond_to_server(c, call.number, fail(ErrorCode::FailedPrecondition, "{}", *remains));
        }
        return !remains || !remains->empty();
    }
    const bool of_node = request.method == CsiMethod::NodeExpandVolume;
    const PluginTask* plugin = plugins.serving(
        request.plugin_id, of_node ? PluginTable::Role::Node : PluginTable::Role::Controller
    );
    if (plugin == nullptr) {
        respond_to_server(
            c,
            call.number,
            fail(
                ErrorCode::Unavailable,
                "CSI plugin {} is not running on the node",
                request.plugin_id
            )
        );
        return true;
    }
    if (of_node && !mounts.add_paths(request, *plugin)) {
        respond_to_server(c, call.number, protocol::CsiAnswer{});
        return true;
    }
    if (may_start(call, c.now.instant)) {
        call.began = c.now.instant;
        call.id = c.call(plugin->socket_directory, CallPlugin{.request = request});
    }
    return false;
}

bool PluginCalls::may_start(const Call& call, Instant now) {
    const protocol::CsiRequest& request = call.request;
    const auto detaches = [](const Call& one) {
        return one.request.method == CsiMethod::ControllerUnpublishVolume;
    };
    std::size_t places_taken = 0;
    for (const Call& other : calls_) {
        if (other.id == 0 || other.request.plugin_id != request.plugin_id) {
            continue;
        }
        places_taken += detaches(other) == detaches(call) ? 1U : 0U;
        if (!changes_storage(request.method) || !changes_storage(other.request.method)) {
            continue;
        }
        if (is_same_subject(other.request, request)) {
            return false;
        }
        if (now < other.began + kSlowPluginCall) {
            deadline_ = std::min(deadline_, other.began + kSlowPluginCall);
            return false;
        }
    }
    return places_taken < kMaxCallsAtPlugin;
}

}  // namespace nl::client
