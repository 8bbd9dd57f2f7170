#include "api/allocations/kept_logs.h"

#include "api/handling/access.h"
#include "api/handling/json_text.h"
#include "api/handling/params.h"
#include "api/routes.h"
#include "api/status.h"
#include "model/runs/submitter.h"
#include "state/queries/trusted_nodes.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

namespace nl::api {
namespace {

/// Maximum number of nodes queried concurrently.
constexpr std::size_t kLogNodesMax = 10'000;
constexpr std::size_t kListedMax = 1000;

bool may_read_logs(const Context& context, std::string_view ns) {
    return may(
        context,
        ns,
        policy::bit(policy::Capability::ReadLogs) | policy::bit(policy::Capability::ReadFs)
    );
}

/// Forwards the stream from the node that has the logs.
class RetainedLogStream final : public StreamMachine {
public:
    /// `named` is the allocation ID as the client wrote it.
    RetainedLogStream(
        std::string named,
        protocol::CallRequest wanted,
        std::optional<Response> problem,
        std::unique_ptr<StreamMachine> inner,
        const NodeSources& sources
    )
        : named_(std::move(named)),
          wanted_(std::move(wanted)),
          mistake_(std::move(problem)),
          inner_(std::move(inner)),
          begin_more_(sources.begin_more),
          asked_(sources.calls.size()),
          open_(asked_) {
        for (const NodeSource& call : sources.calls) {
            nodes_.push_back(call.node);
        }
    }

    StreamStep on(const StreamInput& input, const Context& context) override {
        const auto* item = std::get_if<Item>(&input);
        const auto* ended = std::get_if<SourceEnded>(&input);
        const std::size_t call = item != nullptr    ? item->call
                                 : ended != nullptr ? ended->call
                                                    : asked_;
        if (call >= asked_ && found_) {
            return inner_->on(input, context);
        }
        if (std::holds_alternative<Opened>(input)) {
            deadline_ = context.now + kRetainedLogsTimeout;
        } else if (item != nullptr && !found_) {
            take(*item, context);
        } else if (ended != nullptr) {
            --open_;
        }
        StreamStep step;
        if (found_) {
            return step;
        }
        step.wake = deadline_;
        if (open_ == 0 || context.now >= deadline_) {
            step.instead =
                refusal_ ? std::move(*refusal_)
                         : text_response(404, fmt::format("Unknown allocation \"{}\"", named_));
            step.end = true;
        }
        return step;
    }

private:
    void take(const Item& item, const Context& context) {
        const auto kept = decode<protocol::KeptLogs>(item.bytes);
        if (!kept || kept->alloc_id != wanted_.alloc_id ||
            !may_read_logs(context, kept->namespace_) ||
            !are_authentic_logs(context, *kept, nodes_[item.call])) {
            return;
        }
        if (mistake_) {
            refusal_ = mistake_;
            return;
        }
        if (std::ranges::find(kept->tasks, wanted_.task) == kept->tasks.end()) {
            refusal_ = text_response(400, fmt::format("unknown task name \"{}\"", wanted_.task));
            return;
        }
        found_ = true;
        (*begin_more_)({nodes_[item.call], wanted_});
    }

    std::string named_;
    protocol::CallRequest wanted_;
    /// A validation error, reported only to callers who can see the allocation.
    std::optional<Response> mistake_;
    std::unique_ptr<StreamMachine> inner_;
    std::shared_ptr<std::function<void(NodeSource)>> begin_more_;
    /// Indexed by call number.
    std::vector<Uuid> nodes_;
    std::size_t asked_;
    std::size_t open_;
    Instant deadline_;
    bool found_ = false;
    std::optional<Response> refusal_;
};

/// Merges the responses of all nodes.
class RetainedLogList final : public StreamMachine {
public:
    explicit RetainedLogList(std::vector<Uuid> nodes)
        : nodes_(std::move(nodes)), open_(nodes_.size()) {}

    /// To its readers, an item of a sequence looks like an allocation that was garbage-collected.
    static std::string of_passed_item(const state::AllocView& alloc, std::uint32_t position) {
        protocol::KeptLogs logs;
        logs.alloc_id = model::item_id({alloc.id(), position});
        logs.namespace_ = alloc.namespace_();
        logs.job_id = alloc.job_id();
        logs.task_group = alloc.task_group();
        logs.name = fmt::format(
            "{}.{}[{}]", logs.job_id, logs.task_group, alloc.details().sequence->first + position
        );
        logs.tasks = {alloc.group().tasks.front().name};
        logs.ended = WallTime{alloc.modify_time()};
        RetainedLogList list({});
        list.found_.emplace_back(alloc.node_id(), std::move(logs));
        return list.text();
    }

    StreamStep on(const StreamInput& input, const Context& context) override {
        if (std::holds_alternative<Opened>(input)) {
            deadline_ = context.now + kRetainedLogsTimeout;
        } else if (const auto* item = std::get_if<Item>(&input)) {
            if (auto kept = decode<protocol::KeptLogs>(item->bytes);
                kept && found_.size() < kListedMax && may_read_logs(context, kept->namespace_) &&
                are_authentic_logs(context, *kept, nodes_[item->call])) {
                found_.emplace_back(nodes_[item->call], std::move(*kept));
            }
        } else if (std::holds_alternative<SourceEnded>(input)) {
            --open_;
        }
        StreamStep step;
        step.wake = deadline_;
        if (open_ == 0 || context.now >= deadline_) {
            step.instead = json_response(text());
            step.end = true;
        }
        return step;
    }

private:
    std::string text() {
        std::ranges::sort(found_, std::greater(), [](const auto& one) {
            return std::pair(one.second.ended, one.second.alloc_id);
        });
        std::string out = "[";
        for (const auto& [node, kept] : found_) {
            std::string tasks;
            for (const std::string& task : kept.tasks) {
                tasks += (tasks.empty() ? "" : ",") + json_quote(task);
            }
            out += fmt::format(
                "{}{{\"ID\":\"{}\",\"NodeID\":\"{}\",\"Namespace\":{},\"JobID\":{},\"ParentID\":{},"
                "\"TaskGroup\":{},\"Name\":{},\"Tasks\":[{}],\"RemovedAt\":\"{}\",\"Size\":{}}}",
                out.size() > 1 ? "," : "",
                kept.alloc_id.str(),
                node.str(),
                json_quote(kept.namespace_),
                json_quote(kept.job_id),
                json_quote(kept.parent_id),
                json_quote(kept.task_group),
                json_quote(kept.name),
                tasks,
                to_rfc3339(kept.ended),
                kept.bytes
            );
        }
        return out + "]";
    }

    std::vector<Uuid> nodes_;
    std::size_t open_;
    Instant deadline_;
    std::vector<std::pair<Uuid, protocol::KeptLogs>> found_;
};

Outcome list_kept_logs(const Request& request, const PathValues&, const Context& context) {
    const std::string prefix = text_param(request, "prefix");
    const std::string job = text_param(request, "job");
    if (prefix.empty() == job.empty()) {
        return text_response(400, "must provide either prefix (an allocation ID prefix) or job");
    }
    const auto place = model::sequence_place(Uuid::parse(prefix).value_or(Uuid{}));
    if (const auto alloc = place ? context.state.alloc(place->alloc) : std::nullopt;
        alloc && place->position <= alloc->passed_items() &&
        may_read_logs(context, alloc->namespace_())) {
        return json_response(RetainedLogList::of_passed_item(*alloc, place->position));
    }
    std::vector<Uuid> nodes = nodes_with_retained_logs(context);
    if (nodes.empty()) {
        return json_response("[]");
    }
    NodeSources sources;
    for (const Uuid& node : nodes) {
        sources.calls.push_back(
            job.empty() ? request_alloc_logs(node, prefix)
                        : request_job_logs(node, namespace_of(request), job)
        );
    }
    Stream stream;
    stream.machine = std::make_unique<RetainedLogList>(std::move(nodes));
    stream.source = std::move(sources);
    return stream;
}

constexpr Route kKeptLogRoutes[] = {
    // The leader has the nodes' sessions.
    {{kGet, "/v1/kept-logs", Where::Leader, "some-ns:read-logs|some-ns:read-fs", "prefix job"},
     "List garbage-collected allocations that have retained logs.",
     list_kept_logs},
};

}  // namespace

std::vector<Uuid> nodes_with_retained_logs(const Context& context) {
    std::vector<Uuid> out;
    for (const model::Node& node : context.state.nodes()) {
        if (node.status == model::NodeStatus::Ready &&
            node.attributes.contains(protocol::kKeepsLogs) && out.size() < kLogNodesMax) {
            out.push_back(node.id);
        }
    }
    return out;
}

NodeSource request_job_logs(const Uuid& node, std::string_view ns, std::string_view job) {
    NodeSource call;
    call.node = node;
    call.request.method = protocol::CallMethod::KeptLogs;
    call.request.set["namespace"] = ns;
    call.request.set["job"] = job;
    return call;
}

NodeSource request_alloc_logs(const Uuid& node, std::string_view prefix) {
    NodeSource call;
    call.node = node;
    call.request.method = protocol::CallMethod::KeptLogs;
    call.request.path = prefix;
    return call;
}

std::optional<Uuid> collected_alloc_id(std::string_view text, const Context& context) {
    const auto id = Uuid::parse(text);
    if (!id || context.state.alloc(*id) || nodes_with_retained_logs(context).empty()) {
        return std::nullopt;
    }
    return *id;
}

Outcome stream_retained_logs(
    std::string named,
    const protocol::CallRequest& wanted,
    std::optional<Response> problem,
    Stream stream,
    const Context& context
) {
    NodeSources sources;
    for (const Uuid& node : nodes_with_retained_logs(context)) {
        sources.calls.push_back(request_alloc_logs(node, wanted.alloc_id.str()));
    }
    sources.begin_more = std::make_shared<std::function<void(NodeSource)>>();
    stream.machine = std::make_unique<RetainedLogStream>(
        std::move(named), wanted, std::move(problem), std::move(stream.machine), sources
    );
    stream.source = std::move(sources);
    return stream;
}

std::span<const Route> kept_log_routes() {
    return kKeptLogRoutes;
}

bool are_authentic_logs(const Context& context, const protocol::KeptLogs& logs, const Uuid& node) {
    if (!model::is_member_namespace(logs.namespace_)) {
        return true;
    }
    const model::Namespace* ns = context.state.namespace_(logs.namespace_);
    return ns != nullptr && ns->create_index < logs.job_created &&
           state::is_trusted_node(context.state, node);
}

}  // namespace nl::api
