#pragma once
// A server's part in keeping images: it takes and gives the pieces of layers, sees to it that most
// servers (or the cluster's store) have an image before its manifest is written, fetches what it
// lacks from whoever has it, and removes what nobody needs. The leader says when to sweep.
// Owns the folder and three groups of threads, which begin with their first work. Any thread.

#include "agent/consensus/consensus.h"
#include "agent/http/api_backend.h"
#include "agent/images/layer_files.h"
#include "agent/server/contexts.h"
#include "agent/server/server_options.h"
#include "api/images/image_call.h"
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
    /// Of calls between servers.
    static constexpr const char* kMethod = "images";

    struct Parts {
        const ServerOptions& options;
        io::PeerClient& peers;
        /// For a timer.
        io::EventLoop& chores;
        Consensus& consensus;
        Contexts& contexts;
    };

    explicit ImageHost(Parts parts);

    void start();
    /// No other part is called afterwards.
    void stop();

    void answer(api::AskImages call, ServerReply done);
    void answer_server(const io::InboundCall& call, std::shared_ptr<io::Responder> responder);
    /// On the leader, if there are images: sweeps now instead of within a minute.
    void sweep_soon();

private:
    using Answer = Result<api::ImageAnswer>;

    void run(api::AskImages call, std::function<void(Answer)> done);
    Answer carry_out(const api::AskImages& call);
    Answer write(const api::AskImages& call);
    Result<void> check_room(const api::AskImages& call);
    Answer replicate(const api::AskImages& call);
    Result<void> copy_to_majority(api::AskImages call);

    /// The size of a layer, once it is here. Errors: NotFound.
    Result<std::int64_t> hold(const std::string& ns, const std::string& digest);
    Result<void> fetch_from_server(
        const std::string& address, api::AskImages call, const std::string& upload
    );
    std::future<Result<Bytes>> ask_server(
        const std::string& address, const api::AskImages& call, Duration timeout
    );
    Result<LayerStore> open_store(const api::Context& context);

    // image_sweep.cc
    void sweep_later();
    Result<void> remove_expired();
    Result<void> remove_image(const api::StoredImage& image);
    /// `fetches`: also what is missing here.
    Result<void> sweep_files(Index least, bool fetches);

    Parts parts_;
    LayerFiles files_;
    std::atomic<bool> is_stopping_{false};
    std::atomic<bool> is_sweeping_{false};
    std::atomic<std::size_t> waiting_{0};
    /// So that many who want one layer fetch it once.
    std::array<std::mutex, 16> fetching_;
    drivers::Workers calls_{"images", 8};
    /// Of their own: those above wait for other servers, which ask for copies meanwhile.
    drivers::Workers copies_{"image-copies", 2};
    drivers::Workers sweeper_{"image-sweep", 1};
};

}  // namespace nl::agent
