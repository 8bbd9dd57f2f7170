#include "api/allocations/passed_output.h"

#include "base/strings.h"
#include "model/runs/sequence_files.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <utility>

namespace nl::api {
namespace {

class PassedItemStream final : public StreamMachine {
public:
    PassedItemStream(
        std::uint32_t position, protocol::CallRequest wanted, std::unique_ptr<StreamMachine> inner
    )
        : position_(position), wanted_(std::move(wanted)), inner_(std::move(inner)) {}

    StreamStep on(const StreamInput& input, const Context& context) override {
        const auto* item = std::get_if<Item>(&input);
        if (item == nullptr) {
            return inner_->on(input, context);
        }
        log_ += decode<protocol::FileFrame>(item->bytes).value_or(protocol::FileFrame{}).data;
        StreamStep step;
        std::string_view rest = log_;
        while (const auto output = take_passed_output(rest)) {
            if (output->position == position_ && output->type == wanted_.log_type) {
                step = inner_->on(Item{encode(output->frame(wanted_)), item->call}, context);
            }
        }
        log_.erase(0, log_.size() - rest.size());
        return step;
    }

private:
    std::uint32_t position_;
    protocol::CallRequest wanted_;
    std::unique_ptr<StreamMachine> inner_;
    Bytes log_;
};

}  // namespace

protocol::FileFrame PassedOutput::frame(const protocol::CallRequest& request) const {
    const auto offset =
        static_cast<std::size_t>(std::clamp<std::int64_t>(request.offset, 0, std::ssize(data)));
    std::size_t start = request.origin == "end" ? data.size() - offset : offset;
    if (request.tail_lines) {
        std::size_t tail = data.size();
        for (std::int64_t line = 0; line < *request.tail_lines && tail > 0; ++line) {
            tail = data.substr(0, tail - 1).rfind('\n') + 1;
        }
        start = std::max(start, tail);
    }
    start = time < request.since ? data.size() : start;
    const std::string_view part = data.substr(
        start, request.limit > 0 ? static_cast<std::size_t>(request.limit) : data.size()
    );
    return {
        .data = Bytes(part),
        .file = fmt::format("alloc/logs/{}.{}.0", request.task, type),
        .offset = static_cast<std::int64_t>(start + part.size()),
        .file_event = {},
        .time = request.timestamps ? time : WallTime{}
    };
}

std::optional<PassedOutput> take_passed_output(std::string_view& log) {
    const std::size_t head = log.find('\n') + 1;
    const auto words = strings::split(log.substr(0, head), " ");
    std::array<std::uint64_t, 5> numbers{};
    if (words.size() != numbers.size()) {
        return std::nullopt;
    }
    for (std::size_t i = 0; i < numbers.size(); ++i) {
        std::from_chars(words[i].begin(), words[i].end(), numbers.at(i));
    }
    const auto [position, index, descriptor, time, size] = numbers;
    if (size > log.size() - head) {
        return std::nullopt;
    }
    const PassedOutput out{
        .position = static_cast<std::uint32_t>(position),
        .index = static_cast<std::uint32_t>(index),
        .type = descriptor == 1 ? "stdout" : "stderr",
        .time = WallTime{static_cast<std::int64_t>(time * 1000)},
        .data = log.substr(head, size)
    };
    log.remove_prefix(head + size);
    return out;
}

bool is_last_item(const state::AllocView& alloc, std::uint32_t position) {
    return alloc.open_sequence() == nullptr && position == alloc.passed_items();
}

protocol::CallRequest passed_log_request(const Uuid& alloc, const std::string& task) {
    protocol::CallRequest out;
    out.method = protocol::CallMethod::Logs;
    out.alloc_id = alloc;
    out.task = task;
    out.log_type = model::kPassedLogType;
    out.origin = "start";
    return out;
}

std::unique_ptr<StreamMachine> passed_item_stream(
    std::uint32_t position, protocol::CallRequest wanted, std::unique_ptr<StreamMachine> inner
) {
    return std::make_unique<PassedItemStream>(position, std::move(wanted), std::move(inner));
}

}  // namespace nl::api
