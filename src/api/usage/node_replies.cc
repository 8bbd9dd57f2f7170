#include "api/usage/node_replies.h"

#include "api/handling/access.h"
#include "base/error_reason.h"

#include <memory>
#include <utility>

namespace nl::api {
namespace {

constexpr Duration kUsageReplyTimeout = seconds(5);
/// Several times the largest summary.
constexpr std::size_t kUsageReplyBytesMax = 4U << 20;

class UsageReplyCollector final : public StreamMachine {
public:
    /// `called` has the place in `replies` of each call.
    UsageReplyCollector(
        std::vector<NodeUsageReply> replies, std::vector<std::size_t> called, UsageResponder respond
    )
        : replies_(std::move(replies)),
          called_(std::move(called)),
          received_(called_.size()),
          open_calls_(called_.size()),
          respond_(std::move(respond)) {}

    StreamStep on(const StreamInput& input, const Context& context) override {
        if (std::holds_alternative<Opened>(input)) {
            deadline_ = context.now + kUsageReplyTimeout;
        } else if (const auto* item = std::get_if<Item>(&input)) {
            Bytes& bytes = received_.at(item->call);
            if (bytes.size() < kUsageReplyBytesMax) {
                bytes += item->bytes;
            }
        } else if (const auto* ended = std::get_if<SourceEnded>(&input)) {
            end_call(*ended);
        }
        StreamStep step;
        step.wake = deadline_;
        if (open_calls_ == 0 || context.now >= deadline_) {
            step.instead = respond_(context, replies_);
            step.end = true;
        }
        return step;
    }

private:
    void end_call(const SourceEnded& ended) {
        open_calls_ -= open_calls_ > 0 ? 1U : 0U;
        NodeUsageReply& node = replies_.at(called_.at(ended.call));
        const Bytes bytes = std::exchange(received_.at(ended.call), {});
        if (ended.result) {
            auto reply = decode<protocol::UsageReply>(bytes);
            node.problem = reply ? reply->problem : "has sent an invalid reply";
            if (reply) {
                node.reply = std::move(*reply);
            }
            return;
        }
        const Error& error = ended.result.error();
        if (error.code == ErrorCode::FailedPrecondition) {
            node.problem = "has its history turned off";
            node.has_no_history = true;
        } else if (error.reason == ErrorReason::UnknownAllocation) {
            node.problem = "runs a release that records no usage";
            node.has_no_history = true;
        } else if (error.code == ErrorCode::Timeout) {
            node.problem = "did not reply in time";
        }
    }

    std::vector<NodeUsageReply> replies_;
    std::vector<std::size_t> called_;
    std::vector<Bytes> received_;
    std::size_t open_calls_;
    UsageResponder respond_;
    Instant deadline_ = Instant::max();
};

}  // namespace

protocol::UsageQuery usage_query(
    protocol::UsageView view, Duration step, std::int64_t steps, const Context& context
) {
    protocol::UsageQuery query{
        .view = view,
        .start_ms = (context.wall.unix_ns / step.ns - (steps - 1)) * step.ms(),
        .step_ms = step.ms(),
        .steps = steps,
        .sees_all = may_manage(context)
    };
    if (query.sees_all) {
        return query;
    }
    // A job that is older than a member's namespace belongs to an earlier account of that name.
    const bool is_member = caller_of(context).member.has_value();
    for (const model::Namespace& ns : context.state.namespaces()) {
        if (may(context, ns.name, policy::Capability::ReadJob)) {
            query.namespaces[ns.name] = is_member ? ns.create_index.value : 0;
        }
    }
    return query;
}

Outcome query_usage(
    const std::vector<const model::Node*>& nodes,
    const protocol::UsageQuery& query,
    UsageResponder respond
) {
    const Bytes encoded = encode(query);
    std::vector<NodeUsageReply> replies;
    std::vector<std::size_t> called;
    NodeSources sources;
    for (const model::Node* node : nodes) {
        const bool is_skipped = called.size() == kUsageNodesMax;
        if (node->status == model::NodeStatus::Ready && !is_skipped) {
            called.push_back(replies.size());
            NodeSource& call = sources.calls.emplace_back();
            call.node = node->id;
            call.request.method = protocol::kUsageCall;
            call.request.path = encoded;
        }
        replies.push_back(
            {.node = node->id,
             .node_name = node->name,
             .problem = is_skipped ? "was not queried, because there are too many nodes"
                                   : "is unreachable"}
        );
    }
    Stream stream;
    stream.machine = std::make_unique<UsageReplyCollector>(
        std::move(replies), std::move(called), std::move(respond)
    );
    stream.source = std::move(sources);
    return stream;
}

}  // namespace nl::api
