// Streams the logs of all of a job's tasks in one response. Nomad's routes need one connection per
// task and stream, which exceeds browser limits.
#include "api/allocations/kept_logs.h"
#include "api/allocations/passed_output.h"
#include "api/handling/job_launches.h"
#include "api/handling/json_text.h"
#include "api/handling/params.h"
#include "api/jobs/access_logs.h"
#include "api/routes.h"
#include "api/status.h"
#include "expr/pattern_adapter.h"
#include "model/log_position.h"
#include "model/runs/sequence_files.h"
#include "model/runs/submitter.h"
#include "protocol/node_calls.h"
#include "state/queries/items.h"
#include "state/queries/trusted_nodes.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <deque>
#include <set>
#include <tuple>
#include <utility>

namespace nl::api {
namespace {

using state::AllocView;

/// Maximum number of open log streams per response. The newest allocations have priority.
constexpr std::size_t kJobLogStreamsMax = 200;
/// The limit unless the logs are followed. A page searches them while it follows them, and both
/// together must fit into a node's protocol::kMaxOpenCalls.
constexpr std::size_t kJobLogReadsMax = 48;
/// This many further streams then wait for one of those to end.
constexpr std::size_t kJobLogStreamsQueuedMax = 100'000;
/// The intervals for polling a followed job for new tasks, and for heartbeats on an idle stream.
constexpr Duration kJobLogsPollInterval = seconds(1);
constexpr Duration kJobLogsHeartbeat = seconds(10);
/// How long a followed stream is opened again after it has failed, as when its node's agent
/// restarts.
constexpr Duration kJobLogsResumeFor = minutes(5);
/// A search treats a longer line as several.
constexpr std::size_t kSearchedLineBytesMax = 65'536;

constexpr std::size_t open_streams_max(bool follows) {
    return follows ? kJobLogStreamsMax : kJobLogReadsMax;
}

struct JobLogsQuery {
    std::string namespace_;
    std::string job_id;
    /// Nil selects all allocations.
    Uuid alloc;
    /// If `alloc` was given as the ID of a passed item: its position, or any if `whole_sequence`.
    std::optional<std::uint32_t> passed;
    bool whole_sequence = false;
    /// Leaves out the allocations that have completed within their time limits.
    bool only_unsuccessful = false;
    std::string group;
    std::string task;
    /// "stdout", "stderr" or "" for both.
    std::string type;
    std::string origin;
    std::int64_t offset = 0;
    bool follow = false;
    WallTime since{};
    std::optional<std::int64_t> tail_lines;
    bool timestamps = false;
    /// If set, only the lines that it accepts are sent.
    std::function<bool(std::string_view)> matches{};
};

/// One stream of one task.
struct TaskOutput {
    Uuid alloc;
    Uuid node;
    std::string task;
    std::string type;
    /// Set only for garbage-collected allocations, and for sequences.
    std::string group{};
    std::size_t group_tasks = 0;
    model::LogPosition position{};
    /// Set from a failure until the stream works again.
    std::optional<Instant> failed_at{};
    /// True if its task started after the request, so all of its output is wanted.
    bool is_later{};
    /// Its node has reported the allocation's end, so it is back, and another failure would last.
    bool is_last_attempt{};
    /// The start of a line that a search has not seen the end of.
    std::string unfinished{};
    /// Of the log of passed items: the start of an output whose end has not arrived.
    Bytes unread{};
    /// Set for an item of a sequence, whose allocation's name may be that of another item.
    std::optional<std::uint32_t> index{};

    auto key() const { return std::tie(alloc, task, type); }
};

/// An allocation that reaches its time limit is complete too.
bool has_completed_in_time(const AllocView& alloc) {
    return alloc.client_status() == model::AllocClientStatus::Complete &&
           !state::is_complete_by_timeout(alloc);
}

/// Returns the types of an allocation's logs that have what is requested.
std::vector<const char*> log_types(const JobLogsQuery& requested, bool has_passed_items) {
    std::vector<const char*> out;
    if (has_passed_items && !requested.only_unsuccessful &&
        (requested.alloc.is_nil() || requested.passed)) {
        out.push_back(model::kPassedLogType);
    }
    for (const char* type : {"stdout", "stderr"}) {
        if (!requested.passed && (requested.type.empty() || requested.type == type)) {
            out.push_back(type);
        }
    }
    return out;
}

/// Returns the streams of started tasks, newest allocations first. The result exceeds
/// the limits if there are more streams than they allow.
std::vector<TaskOutput> outputs_of(const Context& c, const JobLogsQuery& requested) {
    const auto job = c.state.job(requested.namespace_, requested.job_id);
    std::vector<AllocView> allocs;
    const auto add = [&](const AllocView& alloc) {
        if ((job == nullptr || alloc.job().create_index == job->create_index) &&
            !(requested.only_unsuccessful && has_completed_in_time(alloc)) &&
            (alloc.open_sequence() == nullptr || alloc.client_terminal()) &&
            (requested.group.empty() || requested.group == alloc.task_group())) {
            allocs.push_back(alloc);
        }
    };
    if (requested.alloc.is_nil()) {
        for (const AllocView alloc :
             c.state.allocs_of_job(requested.namespace_, requested.job_id)) {
            add(alloc);
        }
    } else if (const auto one = c.state.alloc(requested.alloc);
               one && one->namespace_() == requested.namespace_ &&
               one->job_id() == requested.job_id) {
        add(*one);
    }
    std::ranges::sort(allocs, std::greater(), [](const AllocView& alloc) {
        return std::pair(alloc.create_index(), alloc.id());
    });
    std::vector<TaskOutput> out;
    for (const AllocView& alloc : allocs) {
        if (out.size() > kJobLogStreamsMax + (requested.follow ? 0 : kJobLogStreamsQueuedMax)) {
            break;
        }
        for (const auto& [task, state] : alloc.task_states()) {
            if (state.started_at.is_zero() || (!requested.task.empty() && requested.task != task)) {
                continue;
            }
            for (const char* type : log_types(requested, alloc.passed_items() > 0)) {
                const bool is_gone = state::is_hidden_from_its_node(c.state, alloc);
                out.push_back({alloc.id(), is_gone ? Uuid{} : alloc.node_id(), task, type});
                if (alloc.details().sequence) {
                    out.back().group = alloc.task_group();
                    out.back().group_tasks = 1;
                    out.back().index = alloc.name_index();
                }
            }
        }
    }
    return out;
}

protocol::CallRequest request_for(const TaskOutput& output, const JobLogsQuery& requested) {
    protocol::CallRequest out;
    out.method = protocol::CallMethod::Logs;
    out.alloc_id = output.alloc;
    out.task = output.task;
    out.log_type = output.type;
    out.origin = requested.origin;
    out.offset = requested.offset;
    out.follow = requested.follow;
    out.since = requested.since;
    out.tail_lines = requested.tail_lines;
    out.timestamps = requested.timestamps;
    return out;
}

NodeSource call_for(const TaskOutput& output, const JobLogsQuery& requested) {
    NodeSource call;
    call.node = output.node;
    call.request = output.type == model::kPassedLogType
                       ? passed_log_request(output.alloc, output.task)
                       : request_for(output, requested);
    call.patience = kNodePatience;
    return call;
}

/// Writes one JSON object per line, labeled with its allocation, task and stream.
class JobLogs final : public StreamMachine {
public:
    JobLogs(
        JobLogsQuery requested,
        std::vector<TaskOutput> outputs,
        std::vector<Uuid> log_nodes,
        std::shared_ptr<std::function<void(NodeSource)>> begin_more
    )
        : query_(std::move(requested)),
          outputs_(std::move(outputs)),
          log_nodes_(std::move(log_nodes)),
          first_log_node_(outputs_.size()),
          log_nodes_pending_(log_nodes_.size()),
          open_(outputs_.size()),
          begin_more_(std::move(begin_more)) {
        for (const Uuid& node : log_nodes_) {
            // Add a placeholder, because outputs_ is indexed by call number.
            outputs_.push_back({Uuid{}, node, "", ""});
        }
        // Logs of tasks that start later are read from the beginning.
        later_ = query_;
        later_.origin = "start";
        later_.offset = 0;
        later_.tail_lines.reset();
    }

    /// Reads a stream to its end when fewer than open_streams_max() are open.
    void enqueue(TaskOutput output) {
        const bool has_room = query_.follow ? open_ + queued_.size() < kJobLogStreamsMax
                                            : queued_.size() < kJobLogStreamsQueuedMax;
        has_omitted_ = has_omitted_ || !has_room;
        if (has_room) {
            queued_.push_back(std::move(output));
        }
    }

    StreamStep on(const StreamInput& input, const Context& context) override {
        StreamStep step;
        if (const auto* item = std::get_if<Item>(&input);
            item != nullptr && is_log_node_call(item->call)) {
            add_retained_logs(*item, context);
        } else if (item != nullptr) {
            take(*item, step);
        } else if (const auto* ended = std::get_if<SourceEnded>(&input);
                   ended != nullptr && is_log_node_call(ended->call)) {
            log_nodes_pending_ -= log_nodes_pending_ > 0 ? 1 : 0;
        } else if (ended != nullptr) {
            --open_;
            step.bytes = matching_lines(outputs_[ended->call], "", true);
            outputs_[ended->call].unread.shrink_to_fit();
            const bool is_reported = outputs_[ended->call].failed_at.has_value();
            const bool resumes = !ended->result && plan_resumption(ended->call, context);
            if (!ended->result && !(resumes && is_reported)) {
                step.bytes += line(
                    outputs_[ended->call],
                    fmt::format(",\"Error\":{}", json_quote(ended->result.error().message))
                );
            }
        } else if (std::holds_alternative<Opened>(input)) {
            log_nodes_deadline_ = context.now + kRetainedLogsTimeout;
            opened_at_ = context.wall;
            step.bytes = is_known(context) ? "{}\n" : "";
        }
        open_queued_streams();
        if (std::holds_alternative<Tick>(input) || context.now >= resume_at_) {
            resume_streams(context);
        }
        // Also check before closing the stream, because a short task can run between two polls.
        if (query_.follow && (open_ == 0 || std::holds_alternative<Tick>(input))) {
            follow_new_tasks(context);
        }
        if (has_omitted_ && !std::exchange(has_reported_omission_, true)) {
            const std::size_t limit =
                kJobLogStreamsMax + (query_.follow ? 0 : kJobLogStreamsQueuedMax);
            step.bytes += fmt::format("{{\"StreamLimit\":{}}}\n", limit);
        }
        if (context.now >= log_nodes_deadline_) {
            log_nodes_pending_ = 0;
        }
        step.end = open_ == 0 && log_nodes_pending_ == 0 && interrupted_.empty() &&
                   (!query_.follow || !may_write_more(context));
        if (step.end && step.bytes.empty() && !has_written_ && !is_known(context)) {
            step.instead = text_response(404, "job not found");
            return step;
        }
        if (step.bytes.empty() && context.now >= beat_ && (has_written_ || is_known(context))) {
            step.bytes = "{}\n";
        }
        has_written_ = has_written_ || !step.bytes.empty();
        if (!step.bytes.empty()) {
            beat_ = context.now + kJobLogsHeartbeat;
        }
        step.wake =
            query_.follow || log_nodes_pending_ > 0 ? context.now + kJobLogsPollInterval : beat_;
        return step;
    }

private:
    void open_queued_streams() {
        for (; !queued_.empty() && open_ < open_streams_max(query_.follow); queued_.pop_front()) {
            NodeSource call = call_for(outputs_.emplace_back(std::move(queued_.front())), query_);
            call.request.follow = false;
            ++open_;
            (*begin_more_)(std::move(call));
        }
    }

    /// Returns false if the failed stream is not opened again.
    bool plan_resumption(std::size_t call, const Context& context) {
        TaskOutput& output = outputs_[call];
        const auto alloc = context.state.alloc(output.alloc);
        const model::Node* node = context.state.node(output.node);
        const bool is_expected_back =
            alloc && node != nullptr && node->status != model::NodeStatus::Down &&
            (output.failed_at ? context.now - *output.failed_at < kJobLogsResumeFor
                              : !alloc->client_terminal());
        if (!query_.follow || !is_expected_back || output.is_last_attempt) {
            return false;
        }
        output.failed_at = output.failed_at.value_or(context.now);
        resume_at_ = std::min(resume_at_, context.now + kJobLogsPollInterval);
        interrupted_.push_back(call);
        return true;
    }

    void resume_streams(const Context& context) {
        resume_at_ = Instant::max();
        for (const std::size_t call : std::exchange(interrupted_, {})) {
            TaskOutput output = outputs_[call];
            output.position.expect_replay();
            const auto alloc = context.state.alloc(output.alloc);
            output.is_last_attempt = !alloc || alloc->client_terminal();
            JobLogsQuery again = output.position.is_known() || output.is_later ? later_ : query_;
            if (again.tail_lines == 0) {
                again.tail_lines.reset();
                again.since = opened_at_;
            }
            ++open_;
            (*begin_more_)(call_for(outputs_.emplace_back(std::move(output)), again));
        }
    }

    bool admit_stream() {
        has_omitted_ = has_omitted_ || open_ >= kJobLogStreamsMax;
        return open_ < kJobLogStreamsMax;
    }

    bool is_known(const Context& context) const {
        return context.state.job(query_.namespace_, query_.job_id) != nullptr;
    }

    // ---- garbage-collected allocations

    bool is_log_node_call(std::size_t call) const {
        return call >= first_log_node_ && call < first_log_node_ + log_nodes_.size();
    }
    void add_retained_logs(const Item& item, const Context& context) {
        const auto kept = decode<protocol::KeptLogs>(item.bytes);
        const auto job = context.state.job(query_.namespace_, query_.job_id);
        if (!kept || context.state.alloc(kept->alloc_id) ||
            !are_authentic_logs(context, *kept, outputs_[item.call].node) ||
            (job != nullptr && kept->job_id == job->id && kept->job_created != job->create_index) ||
            (!query_.alloc.is_nil() && query_.alloc != kept->alloc_id) ||
            (!query_.group.empty() && query_.group != kept->task_group)) {
            return;
        }
        const Uuid node = outputs_[item.call].node;
        for (const std::string& task : kept->tasks) {
            for (const char* type : log_types(query_, model::is_sequence_alloc(kept->alloc_id))) {
                if (query_.task.empty() || query_.task == task) {
                    enqueue({kept->alloc_id, node, task, type, kept->task_group, kept->tasks.size()}
                    );
                }
            }
        }
    }

    /// Returns true if a selected task may still start or restart.
    bool may_write_more(const Context& context) const {
        const auto job = context.state.job(query_.namespace_, query_.job_id);
        if (job == nullptr || job->status == "dead") {
            return false;
        }
        if (query_.alloc.is_nil()) {
            return true;
        }
        const auto alloc = context.state.alloc(query_.alloc);
        return alloc && !alloc->client_terminal();
    }

    static std::string line(const TaskOutput& output, std::string_view rest) {
        return fmt::format(
            "{{\"AllocID\":\"{}\",\"Task\":{},\"Type\":\"{}\"{}{}{}}}\n",
            output.alloc.str(),
            json_quote(output.task),
            output.type,
            output.group.empty() ? ""
                                 : fmt::format(
                                       R"(,"TaskGroup":{},"GroupTasks":{})",
                                       json_quote(output.group),
                                       output.group_tasks
                                   ),
            output.index ? fmt::format(",\"Index\":{}", *output.index) : "",
            rest
        );
    }

    /// Returns a frame with the lines that `data` completes and that match, or "" if there are
    /// none.
    std::string matching_lines(TaskOutput& output, std::string_view data, bool is_last) const {
        const std::string text = std::exchange(output.unfinished, {}).append(data);
        std::string found;
        for (std::string_view rest = text; !rest.empty();) {
            const std::string_view one = rest.substr(0, rest.find('\n'));
            if (one.size() == rest.size() && !is_last && one.size() < kSearchedLineBytesMax) {
                output.unfinished = one;
                break;
            }
            if (query_.matches(one)) {
                found.append(one).push_back('\n');
            }
            rest.remove_prefix(std::min(rest.size(), one.size() + 1));
        }
        return found.empty() ? ""
                             : line(output, fmt::format(",\"Data\":\"{}\"", base64_encode(found)));
    }

    void take(const Item& item, StreamStep& step) {
        auto frame = decode<protocol::FileFrame>(item.bytes);
        if (!frame) {
            step.cut = true;
            step.end = true;
            return;
        }
        TaskOutput& output = outputs_[item.call];
        output.failed_at.reset();
        const std::size_t repeated =
            output.position.advance(frame->file, frame->offset, frame->data.size());
        if (repeated > 0 && repeated == frame->data.size()) {
            return;
        }
        frame->data.erase(0, repeated);
        step.bytes = output.type == model::kPassedLogType ? passed_lines(output, frame->data)
                                                          : frame_line(output, *frame, false);
    }

    /// Splits the log of a sequence into the outputs of its items.
    std::string passed_lines(TaskOutput& log, std::string_view data) const {
        std::string out;
        std::string_view rest = log.unread.append(data);
        while (const auto passed = take_passed_output(rest)) {
            if ((!query_.type.empty() && query_.type != passed->type) ||
                (query_.passed && !query_.whole_sequence && query_.passed != passed->position)) {
                continue;
            }
            TaskOutput item{
                model::item_id({log.alloc, passed->position}),
                log.node,
                log.task,
                std::string(passed->type),
                log.group,
                1
            };
            item.index = passed->index;
            const protocol::FileFrame frame =
                passed->frame(request_for(item, log.is_later ? later_ : query_));
            out += frame.data.empty() ? "" : frame_line(item, frame, true);
        }
        log.unread.erase(0, log.unread.size() - rest.size());
        return out;
    }

    std::string frame_line(TaskOutput& output, const protocol::FileFrame& frame, bool is_last)
        const {
        if (query_.matches) {
            return matching_lines(output, frame.data, is_last);
        }
        std::string rest;
        if (!frame.data.empty()) {
            rest += fmt::format(",\"Data\":\"{}\"", base64_encode(frame.data));
        }
        if (!frame.file.empty()) {
            rest += fmt::format(",\"File\":{}", json_quote(frame.file));
        }
        if (frame.offset != 0) {
            rest += fmt::format(",\"Offset\":{}", frame.offset);
        }
        if (!frame.file_event.empty()) {
            rest += fmt::format(",\"FileEvent\":{}", json_quote(frame.file_event));
        }
        if (!frame.time.is_zero()) {
            rest += fmt::format(",\"Time\":{}", frame.time.unix_ns);
        }
        // An empty frame is a heartbeat from the node.
        return rest.empty() ? "" : line(output, rest);
    }

    void follow_new_tasks(const Context& context) {
        const Index changed = context.state.table_index(state::TableId::Allocs);
        if (!*begin_more_ || changed == seen_) {
            return;
        }
        seen_ = changed;
        for (TaskOutput& output : outputs_of(context, later_)) {
            const bool known = std::ranges::any_of(outputs_, [&](const TaskOutput& old) {
                return old.key() == output.key();
            });
            if (known || !admit_stream()) {
                continue;
            }
            const NodeSource call = call_for(output, later_);
            output.is_later = true;
            outputs_.push_back(std::move(output));
            ++open_;
            (*begin_more_)(call);
        }
    }

    JobLogsQuery query_;
    JobLogsQuery later_;
    /// Indexed by call number.
    std::vector<TaskOutput> outputs_;
    std::deque<TaskOutput> queued_;
    /// The calls whose streams are to be opened again, and when at the latest.
    std::vector<std::size_t> interrupted_;
    Instant resume_at_ = Instant::max();
    WallTime opened_at_;
    /// Nodes with retained logs. Their call numbers follow those of the initial outputs.
    std::vector<Uuid> log_nodes_;
    std::size_t first_log_node_;
    std::size_t log_nodes_pending_;
    Instant log_nodes_deadline_ = Instant::max();
    bool has_written_ = false;
    bool has_omitted_ = false;
    bool has_reported_omission_ = false;
    /// The number of calls in flight.
    std::size_t open_;
    std::shared_ptr<std::function<void(NodeSource)>> begin_more_;
    Instant beat_;
    /// The index of the allocations table at the last poll.
    Index seen_;
};

Result<JobLogsQuery> parse_job_logs_query(const Request& request, const PathValues& path) {
    JobLogsQuery out;
    out.namespace_ = namespace_of(request);
    out.job_id = path[0];
    out.group = text_param(request, "group");
    out.task = text_param(request, "task");
    out.type = text_param(request, "type");
    out.origin = text_param(request, "origin");
    if (out.origin.empty()) {
        out.origin = "start";
    }
    NL_TRY(const auto follow, bool_param(request, "follow"));
    out.follow = follow.value_or(false);
    NL_TRY(const auto unsuccessful, bool_param(request, "unsuccessful"));
    out.only_unsuccessful = unsuccessful.value_or(false);
    const auto refuse = [](std::string text) {
        return std::unexpected(Error{ErrorCode::InvalidArgument, std::move(text)});
    };
    if (!out.type.empty() && out.type != "stdout" && out.type != "stderr") {
        return refuse("type must be stdout or stderr; omit it to get both");
    }
    if (out.origin != "start" && out.origin != "end") {
        return refuse("origin must be start or end");
    }
    if (const std::string alloc = text_param(request, "alloc"); !alloc.empty()) {
        const auto id = Uuid::parse(alloc);
        if (!id) {
            return refuse(fmt::format("alloc must be a full allocation ID, got \"{}\"", alloc));
        }
        const auto place = model::sequence_place(*id);
        out.alloc = place ? place->alloc : *id;
        out.passed = place.transform([](const auto& one) { return one.position; });
        NL_TRY(const auto whole, bool_param(request, "sequence"));
        out.whole_sequence = whole.value_or(false);
    }
    if (const std::string search = text_param(request, "search"); !search.empty()) {
        if (std::string problem = expr::pattern_error(search); !problem.empty()) {
            return refuse(std::move(problem));
        }
        out.matches = expr::pattern_matcher(search);
    }
    NL_TRY(const auto timestamps, bool_param(request, "timestamps"));
    out.timestamps = timestamps.value_or(false);
    if (const auto since = request.param("since")) {
        const auto time = parse_rfc3339(*since);
        if (!time) {
            return fail(ErrorCode::InvalidArgument, "since must be a time in RFC 3339 format");
        }
        out.since = *time;
    }
    if (const auto lines = request.param("lines")) {
        const char* const last = lines->data() + lines->size();
        if (std::from_chars(lines->data(), last, out.tail_lines.emplace(-1)).ptr != last ||
            *out.tail_lines < 0) {
            return fail(ErrorCode::InvalidArgument, "lines must be a number of at least 0");
        }
    }
    const std::string offset = text_param(request, "offset");
    const char* const end = offset.data() + offset.size();
    const auto [at, failed] = std::from_chars(offset.data(), end, out.offset);
    if (!offset.empty() && (failed != std::errc() || at != end || out.offset < 0)) {
        return refuse(fmt::format("offset must be a number of bytes, not \"{}\"", offset));
    }
    return out;
}

Outcome job_logs(const Request& request, const PathValues& path, const Context& context) {
    if (text_param(request, "type") == "access") {
        return access_logs(
            std::string(namespace_of(request)),
            std::string(path[0]),
            text_param(request, "offset"),
            context
        );
    }
    NL_TRY(auto requested, parse_job_logs_query(request, path));
    requested.job_id = latest_launch_id(context.state, requested.namespace_, requested.job_id);
    std::vector<Uuid> log_nodes = nodes_with_retained_logs(context);
    if (model::is_member_namespace(requested.namespace_)) {
        std::erase_if(log_nodes, [&](const Uuid& id) {
            return !state::is_trusted_node(context.state, id);
        });
    }
    if (context.state.job(requested.namespace_, requested.job_id) == nullptr && log_nodes.empty()) {
        return text_response(404, "job not found");
    }
    if (const auto alloc = context.state.alloc(requested.alloc)) {
        log_nodes.clear();
        if (!requested.whole_sequence && requested.passed &&
            is_last_item(*alloc, *requested.passed)) {
            requested.passed.reset();
        }
    }
    std::vector<TaskOutput> outputs = outputs_of(context, requested);
    const auto rest =
        outputs.begin() +
        static_cast<std::ptrdiff_t>(std::min(outputs.size(), open_streams_max(requested.follow)));
    std::vector<TaskOutput> further(rest, outputs.end());
    outputs.erase(rest, outputs.end());
    NodeSources sources;
    for (const TaskOutput& output : outputs) {
        sources.calls.push_back(call_for(output, requested));
    }
    for (const Uuid& node : log_nodes) {
        sources.calls.push_back(request_job_logs(node, requested.namespace_, requested.job_id));
        sources.calls.back().request.path = requested.alloc.is_nil() ? "" : requested.alloc.str();
    }
    sources.begin_more = std::make_shared<std::function<void(NodeSource)>>();
    Stream stream;
    stream.headers = {
        {"Content-Type", "application/x-ndjson"}, {"X-Content-Type-Options", "nosniff"}
    };
    auto machine = std::make_unique<JobLogs>(
        std::move(requested), std::move(outputs), std::move(log_nodes), sources.begin_more
    );
    for (TaskOutput& output : further) {
        machine->enqueue(std::move(output));
    }
    stream.machine = std::move(machine);
    stream.source = std::move(sources);
    return stream;
}

constexpr Route kJobLogRoutes[] = {
    // The leader has the nodes' sessions.
    {{kGet,
      "/v1/job/{id*}/logs",
      Where::Leader,
      "ns:read-logs|ns:read-fs",
      "follow alloc sequence group task type origin offset since lines timestamps search"},
     "Stream the logs of all of a job's tasks.",
     job_logs},
};

}  // namespace

std::span<const Route> job_log_routes() {
    return kJobLogRoutes;
}

}  // namespace nl::api
