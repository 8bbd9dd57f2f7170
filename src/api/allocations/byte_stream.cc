#include "api/allocations/byte_stream.h"

#include "api/status.h"

#include <variant>

namespace nl::api {
namespace {

class ByteStream final : public StreamMachine {
public:
    explicit ByteStream(MissingFile missing) : missing_(missing) {}

    StreamStep on(const StreamInput& input, const Context&) override {
        StreamStep step;
        if (const auto* item = std::get_if<Item>(&input)) {
            step.bytes = item->bytes;
            sent_ = true;
        } else if (const auto* ended = std::get_if<SourceEnded>(&input)) {
            step.end = true;
            if (!ended->result && sent_) {
                step.cut = true;
            } else if (!ended->result) {
                const Error& error = ended->result.error();
                const bool about_file =
                    error.code == ErrorCode::NotFound || error.code == ErrorCode::InvalidArgument;
                step.instead = missing_ == MissingFile::IsText && about_file
                                   ? text_response(200, error.message)
                                   : error_response(error);
            }
        }
        return step;
    }

private:
    MissingFile missing_;
    bool sent_ = false;
};

}  // namespace

std::unique_ptr<StreamMachine> byte_stream(MissingFile missing) {
    return std::make_unique<ByteStream>(missing);
}

}  // namespace nl::api
