#pragma once
// Carries out what the node's core asks of CSI plugins (client/csi/csi_call.h): gRPC over their
// sockets, and the folders in which they mount. It has no thread until the first call.

#include "client/csi/csi_call.h"
#include "drivers/workers.h"

#include <functional>
#include <mutex>
#include <set>
#include <string>

namespace nl::io {
class RawClient;
}

namespace nl::drivers {

class CsiHost {
public:
    /// `on_done` is called on the host's threads.
    explicit CsiHost(std::function<void(client::CsiDone)> on_done);
    CsiHost(const CsiHost&) = delete;
    CsiHost& operator=(const CsiHost&) = delete;
    ~CsiHost() { stop(); }

    /// Any thread; returns at once.
    void perform(client::CsiCall call);
    /// Cancels what plugins are asked, and waits for its threads.
    void stop();

private:
    Result<void> run(const client::CsiCall& call, client::CsiDone& done);
    Result<protocol::CsiAnswer> ask(const std::string& folder, const client::AskPlugin& work);
    Result<Bytes> exchange(
        const std::string& folder, const std::string& method, BytesView request, Duration timeout
    );

    std::function<void(client::CsiDone)> on_done_;
    std::mutex mutex_;
    std::set<io::RawClient*> asking_;
    bool stopped_{false};
    /// Apart, so that calls which hang keep no plugin from being found healthy. Folders are made
    /// and removed in order.
    Workers folders_;
    Workers probes_;
    Workers calls_;
};

/// Lazily. For a state folder that is about to be removed: what volumes hold must not go with it.
void detach_mounts_below(const std::string& directory);

}  // namespace nl::drivers
