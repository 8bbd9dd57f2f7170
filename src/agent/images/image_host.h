#pragma once
// A server's image store. It receives and serves layer chunks, replicates an image to a majority
// (or the cluster's store) before its manifest is written, fetches missing layers, and removes
// unused ones when the leader requests it. It owns the layer directory and three lazily started
// thread pools. Thread-safe.

#include "agent/config/server_options.h"
#include "agent/consensus/consensus.h"
#include "agent/http/api_backend.h"
#include "agent/images/layer_files.h"
#include "agent/state_access/contexts.h"
#include "api/image_call.h"
#include "drivers/workers.h"
#include "io/grpc/grpc_server.h"
#include "io/grpc/peer_client.h"
#include "io/loop.h"

#include <array>
#include <atomic>
#include <future>
#include <mutex>

namespace nl::api {
struct StoredImage;
}  // namespace nl::api

namespace nl::agent {

struct LayerStore;

class ImageHost {
public:
    /// The RPC method for image requests between servers.
    static constexpr const char* kMethod = "images";

    struct Parts {
        const ServerOptions& options;
        io::PeerClient& peers;
        /// Runs the sweep timer.
        io::EventLoop& chores;
        Consensus& consensus;
        Contexts& contexts;
    };

    explicit ImageHost(Parts parts);

    void start();
    /// Stops the workers. No other component is called afterwards.
    void stop();

    void answer(api::AskImages call, ServerReply done);
    void handle_peer_call(const io::InboundCall& call, std::shared_ptr<io::Responder> responder);
    /// Sweeps unused images now instead of within a minute. Has an effect only on the leader, and
    /// only if there are images.
    void sweep_soon();

private:
    using Answer = Result<api::ImageAnswer>;

    void run(api::AskImages call, std::function<void(Answer)> done);
    Answer carry_out(const api::AskImages& call);
    Answer write(const api::AskImages& call);
    Result<void> check_room(const api::AskImages& call);
    Answer replicate(const api::AskImages& call);
    Result<void> copy_to_majority(api::AskImages call);

    /// Downloads a layer if this server lacks it, and returns its size. Errors: NotFound.
    Result<std::int64_t> ensure_layer(const std::string& ns, const std::string& digest);
    Result<void> fetch_from_server(
        const std::string& address, api::AskImages call, const std::string& upload
    );
    std::future<Result<Bytes>> ask_server(
        const std::string& address, const api::AskImages& call, Duration timeout
    );
    Result<LayerStore> open_store(const api::Context& context, Duration retry_for);

    // image_sweep.cc
    void sweep_later();
    Result<void> remove_expired();
    Result<void> remove_image(const api::StoredImage& image);
    /// Removes unused layer files. If `fetches` is set, also downloads missing ones.
    Result<void> sweep_files(Index least, bool fetches);

    Parts parts_;
    LayerFiles files_;
    std::atomic<bool> is_stopping_{false};
    std::atomic<bool> is_sweeping_{false};
    std::atomic<std::size_t> waiting_{0};
    /// Striped locks that deduplicate concurrent downloads of a layer.
    std::array<std::mutex, 16> fetching_;
    drivers::Workers calls_{"images", 8};
    /// A separate pool, to avoid deadlock: `calls_` workers block on peers, and those peers request
    /// copies from this server.
    drivers::Workers copies_{"image-copies", 2};
    drivers::Workers sweeper_{"image-sweep", 1};
};

}  // namespace nl::agent
