#include "agent/server/download.h"

#include <utility>

namespace nl::agent {
namespace {

class Download final : public Running {
public:
    Download(api::DownloadSource source, SourceHandlers handlers)
        : source_(std::move(source)), handlers_(std::move(handlers)) {}

    void credit(std::uint64_t) override {
        source_.next([on_input = handlers_.on_input](Result<Bytes> chunk) {
            if (!chunk) {
                on_input(api::SourceEnded{.result = std::unexpected(chunk.error())});
            } else if (chunk->empty()) {
                on_input(api::SourceEnded{});
            } else {
                on_input(api::Item{.bytes = std::move(*chunk)});
            }
        });
    }
    void send(Bytes) override {}
    // Without further credit, nothing more is read.
    void cancel() override {}

private:
    api::DownloadSource source_;
    SourceHandlers handlers_;
};

}  // namespace

std::shared_ptr<Running> open_download(api::DownloadSource source, SourceHandlers handlers) {
    auto download = std::make_shared<Download>(std::move(source), std::move(handlers));
    download->credit(0);
    return download;
}

}  // namespace nl::agent
