// Routes that a node answers: files, logs, measurements, restart and signal. The request goes to
// the allocation's node over its session; its items come back as they are made.
#include "api/allocations/byte_stream.h"
#include "api/allocations/kept_logs.h"
#include "api/allocations/passed_output.h"
#include "api/handling/body.h"
#include "api/handling/json_text.h"
#include "api/handling/params.h"
#include "api/handling/reading.h"
#include "api/handling/writing.h"
#include "api/routes.h"
#include "api/status.h"
#include "model/allocation/task_event_words.h"
#include "model/answers/client_stats.h"
#include "model/service_registration.h"
#include "protocol/node_calls.h"
#include "protocol/port_calls.h"
#include "state/queries/trusted_nodes.h"
#include "wire/json.h"

#include <charconv>

namespace nl::api {
namespace {

using protocol::CallMethod;
using protocol::CallRequest;

/// Idle time after which a followed stream shows that it is alive.
constexpr Duration kLogsHeartbeat = seconds(1);

/// A call about an allocation, or the answer that it cannot be made.
std::expected<WaitNode, Response> alloc_call(
    CallMethod method, const std::string& text, const Context& context
) {
    if (text.empty()) {
        return std::unexpected(text_response(400, "must provide a valid alloc id"));
    }
    const auto id = path_uuid(text, "alloc");
    if (!id) {
        return std::unexpected(error_response(id.error()));
    }
    const auto alloc = context.state.alloc(*id);
    if (!alloc || state::is_hidden_from_its_node(context.state, *alloc)) {
        return std::unexpected(text_response(404, fmt::format("Unknown allocation \"{}\"", text)));
    }
    WaitNode call;
    call.node = alloc->node_id();
    call.request.method = method;
    call.request.alloc_id = *id;
    call.patience = kNodePatience;
    return call;
}

bool has_task(const Context& context, const Uuid& alloc_id, std::string_view task) {
    const auto alloc = context.state.alloc(alloc_id);
    return alloc && std::ranges::any_of(alloc->group().tasks, [&](const auto& candidate) {
               return candidate.name == task;
           });
}

std::expected<std::int64_t, Response> number_param(
    const Request& request, std::string_view name, std::int64_t status
) {
    const std::string text = text_param(request, name);
    std::int64_t value = 0;
    if (text.empty()) {
        return value;
    }
    const auto [end, failed] = std::from_chars(text.data(), text.data() + text.size(), value);
    if (failed != std::errc() || end != text.data() + text.size()) {
        return std::unexpected(text_response(
            status,
            fmt::format(
                "error parsing {}: strconv.ParseInt: parsing \"{}\": invalid syntax", name, text
            )
        ));
    }
    return value;
}

/// Go's refusal of a flag, as the routes of files and logs word it.
std::expected<bool, Response> follow_or_plain(
    const Request& request, std::string_view name, bool otherwise, std::int64_t status
) {
    const std::string text = text_param(request, name);
    if (text.empty()) {
        return otherwise;
    }
    if (const auto value = parse_bool(text)) {
        return *value;
    }
    return std::unexpected(text_response(
        status,
        fmt::format(
            "failed to parse {} field to boolean: strconv.ParseBool: parsing \"{}\": invalid "
            "syntax",
            name,
            text
        )
    ));
}

/// What is not there is 404; another mistake in a path is 500, as Nomad has it.
Response file_refusal(const Error& error) {
    return error.code == ErrorCode::InvalidArgument || error.reason == ErrorReason::NotADirectory
               ? error_response(500, error)
               : error_response(error);
}

/// Answers with the JSON of the single item of type T.
template <class T>
Outcome answer_one(WaitNode call) {
    return ask_node(std::move(call), [](const Context&, const NodeAnswered& answered) -> Outcome {
        if (!answered.items) {
            return error_response(answered.items.error());
        }
        if (answered.items->empty()) {
            return text_response(500, "the node returned an empty response");
        }
        const auto item = decode<T>(answered.items->front());
        return item ? json_response(wire::to_json(*item)) : error_response(item.error());
    });
}

// ---- files

Outcome list_files(const Request& request, const PathValues& path, const Context& context) {
    NL_TRY(auto call, alloc_call(CallMethod::FsList, path[0], context));
    call.request.path = text_param(request, "path");
    if (call.request.path.empty()) {
        call.request.path = "/";
    }
    return ask_node(std::move(call), [](const Context&, const NodeAnswered& answered) -> Outcome {
        if (!answered.items) {
            return file_refusal(answered.items.error());
        }
        std::vector<model::AllocFileInfo> files;
        for (const Bytes& item : *answered.items) {
            NL_TRY(auto file, decode<model::AllocFileInfo>(item));
            files.push_back(std::move(file));
        }
        return json_response(wire::to_json(files));
    });
}

Outcome stat_file(const Request& request, const PathValues& path, const Context& context) {
    NL_TRY(auto call, alloc_call(CallMethod::FsStat, path[0], context));
    call.request.path = text_param(request, "path");
    if (call.request.path.empty()) {
        return text_response(400, "must provide a file name");
    }
    return ask_node(
        std::move(call),
        [alloc = path[0]](const Context&, const NodeAnswered& answered) -> Outcome {
            if (!answered.items) {
                return error_response(answered.items.error());
            }
            if (answered.items->empty()) {
                return text_response(500, "the node returned an empty response");
            }
            NL_TRY(auto file, decode<model::AllocFileInfo>(answered.items->front()));
            // The allocation's own folder is called as it is on the node.
            file.name = file.name == "/" ? alloc : file.name;
            return json_response(wire::to_json(file));
        }
    );
}

Outcome read_file(
    const Request& request, const PathValues& path, const Context& context, CallMethod method
) {
    NL_TRY(auto call, alloc_call(method, path[0], context));
    call.request.path = text_param(request, "path");
    if (call.request.path.empty()) {
        return text_response(400, "must provide a file name");
    }
    if (method == CallMethod::FsReadAt) {
        const auto offset = number_param(request, "offset", 500);
        const auto limit = number_param(request, "limit", 500);
        if (!offset || !limit) {
            return offset ? limit.error() : offset.error();
        }
        call.request.offset = *offset;
        call.request.limit = *limit;
    }
    Stream stream;
    stream.headers = {{"Content-Type", "text/plain; charset=utf-8"}};
    stream.source = std::move(call);
    stream.machine =
        byte_stream(method == CallMethod::FsCat ? MissingFile::IsText : MissingFile::IsError);
    return stream;
}

Outcome read_at(const Request& request, const PathValues& path, const Context& context) {
    return read_file(request, path, context, CallMethod::FsReadAt);
}
Outcome cat(const Request& request, const PathValues& path, const Context& context) {
    return read_file(request, path, context, CallMethod::FsCat);
}

std::string frame_json(const protocol::FileFrame& frame) {
    std::string out = "{";
    const auto add = [&out](std::string_view name, const std::string& value) {
        out += fmt::format("{}\"{}\":{}", out.size() > 1 ? "," : "", name, value);
    };
    if (!frame.data.empty()) {
        add("Data", "\"" + base64_encode(frame.data) + "\"");
    }
    if (!frame.file.empty()) {
        add("File", json_quote(frame.file));
    }
    if (frame.offset != 0) {
        add("Offset", fmt::format("{}", frame.offset));
    }
    if (!frame.file_event.empty()) {
        add("FileEvent", json_quote(frame.file_event));
    }
    return out + "}";
}

/// Frames of a followed file or log, framed as JSON or (plain) only their data.
class FileFrames final : public StreamMachine {
public:
    enum class Form : unsigned char { Frames, Plain };
    FileFrames(Form form, bool follow) : form_(form), follow_(follow) {}

    StreamStep on(const StreamInput& input, const Context& context) override {
        StreamStep step;
        if (const auto* item = std::get_if<Item>(&input)) {
            take(item->bytes, step);
        } else if (const auto* ended = std::get_if<SourceEnded>(&input)) {
            step.end = true;
            if (!ended->result && sent_) {
                step.cut = true;
            } else if (!ended->result) {
                step.instead = refusal(ended->result.error());
            }
            return step;
        } else if (std::holds_alternative<Tick>(input) && form_ == Form::Frames) {
            // Before the first frame there is no telling yet whether the file exists.
            step.bytes = sent_ ? "{}" : "";
        }
        if (follow_ && form_ == Form::Frames) {
            step.wake = context.now + kLogsHeartbeat;
        }
        sent_ = sent_ || !step.bytes.empty();
        return step;
    }

private:
    /// A file that is not there is the asker's mistake, an allocation that is not there is not.
    static Response refusal(const Error& error) {
        return error.reason == ErrorReason::NoSuchFile ? error_response(400, error)
                                                       : error_response(error);
    }

    void take(const Bytes& bytes, StreamStep& step) {
        const auto frame = decode<protocol::FileFrame>(bytes);
        if (!frame) {
            step.cut = true;
            step.end = true;
            return;
        }
        step.bytes = form_ == Form::Plain ? frame->data : frame_json(*frame);
    }

    Form form_;
    bool follow_;
    bool sent_ = false;
};

Outcome frames(WaitNode call, bool plain, bool follow, std::string_view type = "application/json") {
    Stream stream;
    stream.headers = {
        {"Content-Type", plain ? "text/plain" : std::string(type)},
        {"X-Content-Type-Options", "nosniff"}
    };
    stream.source = std::move(call);
    stream.machine = std::make_unique<FileFrames>(
        plain ? FileFrames::Form::Plain : FileFrames::Form::Frames, follow
    );
    return stream;
}

Outcome follow_file(const Request& request, const PathValues& path, const Context& context) {
    NL_TRY(auto call, alloc_call(CallMethod::FsStream, path[0], context));
    CallRequest& asked = call.request;
    asked.path = text_param(request, "path");
    if (asked.path.empty()) {
        return text_response(400, "must provide a file name");
    }
    NL_TRY(const auto& offset, number_param(request, "offset", 500));
    asked.offset = offset;
    asked.origin = text_param(request, "origin");
    if (asked.origin.empty()) {
        asked.origin = "start";
    }
    if (asked.origin != "start" && asked.origin != "end") {
        return text_response(400, "origin must be start or end");
    }
    NL_TRY(const auto& follow, follow_or_plain(request, "follow", true, 500));
    asked.follow = follow;
    return frames(std::move(call), false, follow, "text/plain; charset=utf-8");
}

/// What is asked of a task's logs. The answer to a mistake in it, or nothing.
std::optional<Response> read_log_params(const Request& request, CallRequest& asked, bool& plain) {
    asked.task = text_param(request, "task");
    if (asked.task.empty()) {
        return text_response(400, "must provide task name");
    }
    const auto follow = follow_or_plain(request, "follow", false, 400);
    const auto is_plain = follow_or_plain(request, "plain", false, 400);
    if (!follow || !is_plain) {
        return follow ? is_plain.error() : follow.error();
    }
    asked.follow = *follow;
    plain = *is_plain;
    asked.log_type = text_param(request, "type");
    if (asked.log_type != "stdout" && asked.log_type != "stderr") {
        return text_response(400, "must provide log type (stdout/stderr)");
    }
    const auto offset = number_param(request, "offset", 400);
    if (!offset) {
        return offset.error();
    }
    asked.offset = *offset;
    asked.origin = text_param(request, "origin");
    if (asked.origin.empty()) {
        asked.origin = "start";
    }
    if (asked.origin != "start" && asked.origin != "end") {
        return text_response(400, "origin must be start or end");
    }
    const auto limit = number_param(request, "limit", 400);
    if (!limit) {
        return limit.error();
    }
    asked.limit = *limit;
    return std::nullopt;
}

Outcome passed_item_logs(
    const Request& request, const model::SequencePlace& place, const Context& context
) {
    CallRequest asked;
    bool plain = false;
    if (std::optional<Response> mistake = read_log_params(request, asked, plain)) {
        return std::move(*mistake);
    }
    const std::string alloc = place.alloc.str();
    const CallRequest whole = passed_log_request(place.alloc, asked.task);
    Stream stream = std::get<Stream>(frames(WaitNode{}, plain, false));
    stream.machine =
        passed_item_stream(place.position, std::move(asked), std::move(stream.machine));
    if (collected_alloc_id(alloc, context)) {
        return stream_retained_logs(alloc, whole, std::nullopt, std::move(stream), context);
    }
    NL_TRY(auto call, alloc_call(CallMethod::Logs, alloc, context));
    call.request = whole;
    stream.source = std::move(call);
    return stream;
}

Outcome logs(const Request& request, const PathValues& path, const Context& context) {
    std::string id(path[0]);
    if (const auto place = model::sequence_place(Uuid::parse(id).value_or(Uuid{}))) {
        const auto shared = context.state.alloc(place->alloc);
        if (!shared || !is_last_item(*shared, place->position)) {
            return passed_item_logs(request, *place, context);
        }
        id = place->alloc.str();
    }
    bool plain = false;
    // Nodes keep logs longer than the servers know of their allocations.
    if (const std::optional<Uuid> forgotten = collected_alloc_id(id, context)) {
        CallRequest asked;
        asked.method = CallMethod::Logs;
        asked.alloc_id = *forgotten;
        std::optional<Response> mistake = read_log_params(request, asked, plain);
        asked.follow = false;
        Outcome stream = frames(WaitNode{}, plain, false);
        return stream_retained_logs(
            path[0], asked, std::move(mistake), std::move(std::get<Stream>(stream)), context
        );
    }
    NL_TRY(auto call, alloc_call(CallMethod::Logs, id, context));
    CallRequest& asked = call.request;
    if (std::optional<Response> mistake = read_log_params(request, asked, plain)) {
        return std::move(*mistake);
    }
    if (!has_task(context, asked.alloc_id, asked.task)) {
        return text_response(400, fmt::format("unknown task name \"{}\"", asked.task));
    }
    const auto alloc = context.state.alloc(asked.alloc_id);
    const auto states = alloc->task_states();
    const auto state = states.find(asked.task);
    if (state == states.end() || state->second.started_at.is_zero()) {
        const std::string why =
            state == states.end() ? std::string() : model::failure_reason(state->second);
        return text_response(
            404,
            fmt::format(
                "task \"{}\" not started yet. No logs available{}",
                asked.task,
                why.empty() ? "" : ": " + why
            )
        );
    }
    const bool follow = asked.follow;
    return frames(std::move(call), plain, follow);
}

/// The allocation's disk as a tar: what another node begins with when it moves there.
Outcome disk_snapshot(const Request&, const PathValues& path, const Context& context) {
    NL_TRY(auto call, alloc_call(CallMethod::FsCat, path[0], context));
    call.request.log_type = "tar";
    Stream stream;
    stream.headers = {{"Content-Type", "application/octet-stream"}};
    stream.source = std::move(call);
    stream.machine = byte_stream();
    return stream;
}

// ---- measurements

std::expected<WaitNode, Response> node_call(
    CallMethod method, const Request& request, const Context& context
) {
    WaitNode call;
    call.request.method = method;
    const std::string text = text_param(request, "node_id");
    if (text.empty()) {
        if (context.agent->node_id.is_nil()) {
            return std::unexpected(text_response(400, "No local Node and node_id not provided"));
        }
        call.node = context.agent->node_id;
        return call;
    }
    const auto id = path_uuid(text, "node");
    if (!id) {
        return std::unexpected(error_response(id.error()));
    }
    if (context.state.node(*id) == nullptr) {
        return std::unexpected(text_response(404, fmt::format("Unknown node {}", text)));
    }
    call.node = *id;
    return call;
}

Outcome host_stats(const Request& request, const PathValues&, const Context& context) {
    NL_TRY(auto call, node_call(CallMethod::HostStats, request, context));
    return answer_one<model::HostStats>(std::move(call));
}

Outcome answer_empty(WaitNode call) {
    return ask_node(std::move(call), [](const Context&, const NodeAnswered& answered) -> Outcome {
        return answered.items ? empty_response() : error_response(answered.items.error());
    });
}

Outcome collect_garbage(const Request& request, const PathValues&, const Context& context) {
    NL_TRY(auto call, node_call(CallMethod::Gc, request, context));
    return answer_empty(std::move(call));
}

Outcome collect_alloc(const Request&, const PathValues& path, const Context& context) {
    NL_TRY(auto call, alloc_call(CallMethod::Gc, path[0], context));
    return answer_empty(std::move(call));
}

Outcome alloc_stats(const Request& request, const PathValues& path, const Context& context) {
    NL_TRY(auto call, alloc_call(CallMethod::AllocStats, path[0], context));
    call.request.task = text_param(request, "task");
    return answer_one<model::AllocResourceUsage>(std::move(call));
}

Outcome alloc_ports(const Request& request, const PathValues& path, const Context& context) {
    NL_TRY(auto call, alloc_call(protocol::kListeningPorts, path[0], context));
    call.request.task = text_param(request, "task");
    return ask_node(std::move(call), [](const Context&, const NodeAnswered& answered) -> Outcome {
        if (!answered.items) {
            return error_response(answered.items.error());
        }
        return json_response(answered.items->empty() ? "[]" : answered.items->front());
    });
}

/// The last answers of its services' checks, by their ids.
Outcome alloc_checks(const Request& request, const PathValues& path, const Context& context) {
    NL_TRY(const bool history, flag(request, "history"));
    NL_TRY(auto call, alloc_call(protocol::CallMethod::Checks, path[0], context));
    return ask_node(
        std::move(call),
        [history](const Context&, const NodeAnswered& answered) -> Outcome {
            if (!answered.items) {
                return error_response(answered.items.error());
            }
            if (answered.items->empty()) {
                return json_response("null");
            }
            std::string out = "{";
            for (const Bytes& item : *answered.items) {
                NL_TRY(auto result, decode<model::CheckQueryResult>(item));
                if (!history) {
                    result.history.clear();
                }
                out += fmt::format(
                    "{}{}:{}",
                    out.size() > 1 ? "," : "",
                    json_quote(result.id),
                    wire::to_json(result)
                );
            }
            return json_response(out + "}");
        }
    );
}

// ---- lifecycle

/// `{"Index":0}` on success; a refusal of the node is 500 with its text unless it names a status.
Outcome answer_done(WaitNode call) {
    return ask_node(std::move(call), [](const Context&, const NodeAnswered& answered) -> Outcome {
        if (answered.items) {
            return json_response("{\"Index\":0}");
        }
        const Error& error = answered.items.error();
        const bool not_found = error.code == ErrorCode::NotFound;
        return error_response(not_found ? 404 : 500, error);
    });
}

Outcome restart(const Request& request, const PathValues& path, const Context& context) {
    NL_TRY(const auto& body, optional_body(request));
    NL_TRY(auto call, alloc_call(CallMethod::Restart, path[0], context));
    call.request.task = text_member(body, "TaskName");
    call.request.all_tasks = bool_member(body, "AllTasks");
    call.request.no_shutdown_delay = bool_member(body, "NoShutdownDelay");
    const std::string& task = call.request.task;
    if (!task.empty() && call.request.all_tasks) {
        return text_response(500, "Can't restart all tasks when a task name is provided");
    }
    if (!task.empty() && !has_task(context, call.request.alloc_id, task)) {
        return text_response(500, fmt::format("Could not find task runner for task: {}", task));
    }
    return answer_done(std::move(call));
}

Outcome signal(const Request& request, const PathValues& path, const Context& context) {
    const auto body = body_object(request);
    if (!body) {
        return text_response(400, "Failed to decode body: " + body.error().message);
    }
    NL_TRY(auto call, alloc_call(CallMethod::Signal, path[0], context));
    call.request.task = text_member(*body, "Task");
    call.request.signal = text_member(*body, "Signal");
    const std::string& task = call.request.task;
    if (!task.empty() && !has_task(context, call.request.alloc_id, task)) {
        return text_response(500, "Task not found");
    }
    return answer_done(std::move(call));
}

// ---- schedules

/// Whether a task is paused by its schedule, as its node reports it.
Outcome schedule_state(const Request& request, const PathValues& path, const Context& context) {
    NL_TRY(const auto& call, alloc_call(CallMethod::Checks, path[0], context));
    const std::string task = text_param(request, "task");
    if (!has_task(context, call.request.alloc_id, task)) {
        return text_response(
            task.empty() ? 400 : 404,
            task.empty() ? "must provide task name" : fmt::format("unknown task name \"{}\"", task)
        );
    }
    const auto states = context.state.alloc(call.request.alloc_id)->task_states();
    const auto state = states.find(task);
    return json_response(fmt::format(
        "{{\"ScheduleState\":{}}}", json_quote(state == states.end() ? "" : state->second.paused)
    ));
}

/// Any task can be paused; one without a schedule runs again when it is to follow it.
Outcome set_schedule_state(const Request& request, const PathValues& path, const Context& context) {
    NL_TRY(const auto& body, body_object(request));
    NL_TRY(auto call, alloc_call(CallMethod::Pause, path[0], context));
    const std::string wanted = text_member(body, "ScheduleState");
    if (wanted != "pause" && wanted != "run" && wanted != "scheduled") {
        return text_response(400, "Not a valid task schedule state");
    }
    const std::string task = text_member(body, "Task");
    if (task.empty()) {
        return text_response(400, "must provide task name");
    }
    if (!has_task(context, call.request.alloc_id, task)) {
        return text_response(404, fmt::format("unknown task name \"{}\"", task));
    }
    call.request.task = task;
    call.request.schedule_state = wanted;
    return answer_done(std::move(call));
}

constexpr Route kClientRoutes[] = {
    {{kGet, "/v1/client/fs/ls/{alloc}", Where::Server, "alloc:read-fs", "path"},
     "List an allocation's files.",
     list_files,
     {.answer = "[]AllocFileInfo", .timer = "file_system.list", .any_method = true}},
    {{kGet, "/v1/client/fs/stat/{alloc}", Where::Server, "alloc:read-fs", "path"},
     "Read a file's metadata.",
     stat_file,
     {.answer = "AllocFileInfo", .timer = "file_system.stat", .any_method = true}},
    {{kGet, "/v1/client/fs/readat/{alloc}", Where::Server, "alloc:read-fs", "path offset limit"},
     "Read part of a file.",
     read_at,
     {.any_method = true}},
    {{kGet, "/v1/client/fs/cat/{alloc}", Where::Server, "alloc:read-fs", "path"},
     "Read a file.",
     cat,
     {.any_method = true}},
    {{kGet,
      "/v1/client/fs/stream/{alloc}",
      Where::Server,
      "alloc:read-fs",
      "path offset origin follow"},
     "Follow a file.",
     follow_file,
     {.timer = "file_system.stream", .any_method = true}},
    {{kGet,
      "/v1/client/fs/logs/{alloc}",
      Where::Server,
      "alloc:read-logs|alloc:read-fs",
      "task type follow offset origin plain limit"},
     "Stream a task's logs.",
     logs,
     {.timer = "file_system.logs", .any_method = true}},
    {{kGet, "/v1/client/stats", Where::Server, "node:read", "node_id"},
     "Read a node's resource usage.",
     host_stats,
     {.answer = "HostStats", .timer = "client.stats", .any_method = true}},
    {{kGet | kPut, "/v1/client/gc", Where::Server, "node:write", "node_id"},
     "Remove finished allocations from a node.",
     collect_garbage},
    {{kGet, "/v1/client/allocation/{alloc}/stats", Where::Server, "alloc:read-job", "task"},
     "Read an allocation's resource usage.",
     alloc_stats,
     {.answer = "AllocResourceUsage", .timer = "client_allocations.stats"}},
    {{kGet, "/v1/client/allocation/{alloc}/ports", Where::Server, "alloc:read-job", "task"},
     "List the TCP ports that a task's container listens on.",
     alloc_ports},
    {{kGet, "/v1/client/allocation/{alloc}/checks", Where::Server, "alloc:read-job", "history"},
     "List an allocation's service checks.",
     alloc_checks},
    {{kGet, "/v1/allocation/{alloc}/checks", Where::Server, "alloc:read-job", "history"},
     "List an allocation's service checks.",
     alloc_checks},
    {{kGet, "/v1/client/allocation/{alloc}/snapshot", Where::Server, "alloc:read-fs", ""},
     "Download an allocation's disk as a tar archive.",
     disk_snapshot},
    {{kGet | kPut,
      "/v1/client/allocation/{alloc}/restart",
      Where::Server,
      "alloc:alloc-lifecycle",
      ""},
     "Restart tasks.",
     restart,
     {.timer = "client_allocations.restart"}},
    {{kDelete, "/v1/client/allocation/{alloc}/restart", Where::Server, "alloc:alloc-lifecycle", ""},
     "Restart tasks.",
     restart},
    {{kPut, "/v1/client/allocation/{alloc}/signal", Where::Server, "alloc:alloc-lifecycle", ""},
     "Signal a task.",
     signal,
     {.timer = "client_allocations.signal"}},
    {{kGet, "/v1/client/allocation/{alloc}/pause", Where::Server, "alloc:read-job", "task"},
     "Read a task's pause state.",
     schedule_state},
    {{kPut,
      "/v1/client/allocation/{alloc}/pause",
      Where::Server,
      "alloc:submit-job|alloc:pause-allocation",
      ""},
     "Pause a task, let it run, or let it follow its schedule.",
     set_schedule_state},
    {{kGet | kPut,
      "/v1/client/allocation/{alloc}/gc",
      Where::Server,
      "alloc:submit-job|alloc:gc-allocation",
      ""},
     "Remove a finished allocation from its node.",
     collect_alloc},
};

}  // namespace

std::span<const Route> client_routes() {
    return kClientRoutes;
}

}  // namespace nl::api
