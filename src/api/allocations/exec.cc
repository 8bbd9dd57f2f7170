// Programs run beside tasks: `alloc exec` and a job's actions, as WebSocket sessions. Forwarded
// ports and copies of files use the same messages and need the same rights. The session
// is a value: the client's messages become input of the node's call, the call's items become
// messages. Refusals after the handshake are closes, with 1011 for what would be 500 and 1008 for
// any other status.
#include "api/handling/access.h"
#include "api/handling/json_text.h"
#include "api/handling/params.h"
#include "api/handling/reading.h"
#include "api/member_peer.h"
#include "api/routes.h"
#include "api/status.h"
#include "base/codec.h"
#include "jobspec/driver_options.h"
#include "protocol/copy_stream.h"
#include "protocol/port_calls.h"
#include "state/queries/trusted_nodes.h"
#include "wire/value_json.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <utility>

namespace nl::api {
namespace {

constexpr std::uint16_t kCloseNormal = 1000;
constexpr std::uint16_t kClosePolicy = 1008;
constexpr std::uint16_t kCloseInternal = 1011;
constexpr std::uint16_t kCloseTryAgain = 1013;
/// A close frame holds 125 bytes, two of them the code.
constexpr std::size_t kReasonBytesMax = 123;
constexpr std::int64_t kHandshakeVersion = 1;
/// How long a client may take to say who it is.
constexpr Duration kHandshakeWait = seconds(30);
/// A client that has vanished is noticed by the bytes it does not take.
constexpr Duration kExecHeartbeat = seconds(30);

/// What a refused step is answered with.
struct Refusal {
    std::int64_t status = 500;
    std::string text;
};

/// Finds what is to be run where: after access was granted.
using Resolve = std::function<std::expected<NodeSource, Refusal>(const Request&, const Context&)>;

class ExecSession final : public SessionMachine {
public:
    ExecSession(Request request, const Route& route, bool handshake, bool tty, Resolve resolve)
        : request_(std::move(request)),
          route_(route),
          waits_for_token_(handshake),
          tty_(tty),
          resolve_(std::move(resolve)) {
        request_.body.clear();
    }

    SessionStep on(const SessionInput& input, const Context& context) override {
        SessionStep step;
        step.wake = context.now + kExecHeartbeat;
        // A token that ends, or loses its rights, ends its session.
        const bool checked = begun_ && context.agent->acl_enabled;
        if (checked && !authorize(request_, route_, context)) {
            refuse(step, {403, std::string(kPermissionDenied)});
            return step;
        }
        if (std::holds_alternative<Opened>(input)) {
            if (waits_for_token_) {
                step.wake = context.now + kHandshakeWait;
            } else {
                begin(context, step);
            }
        } else if (const auto* message = std::get_if<ClientMessage>(&input)) {
            if (waits_for_token_) {
                take_token(message->text, context, step);
            } else {
                take_input(message->text, step);
            }
        } else if (const auto* item = std::get_if<Item>(&input)) {
            take_output(item->bytes, step);
        } else if (const auto* ended = std::get_if<SourceEnded>(&input)) {
            finish(ended->result, step);
        } else if (std::holds_alternative<Tick>(input)) {
            if (waits_for_token_) {
                refuse(step, {400, "timed out waiting for the handshake message"});
            } else if (!checked || context.now >= beat_) {
                step.messages.emplace_back("{}");
                beat_ = context.now + kExecHeartbeat;
            }
        }
        if (begun_ && context.agent->acl_enabled) {
            step.wake = std::min(beat_, context.now + kRecheck);
        }
        return step;
    }

private:
    static void refuse(SessionStep& step, Refusal why) {
        step.close = SessionClose{
            .code = why.status == 500 ? kCloseInternal : kClosePolicy,
            .reason = why.text.substr(0, kReasonBytesMax)
        };
    }

    void begin(const Context& context, SessionStep& step) {
        if (const auto allowed = authorize(request_, route_, context); !allowed) {
            refuse(step, {http_status(allowed.error().code), allowed.error().message});
            return;
        }
        if (!context.state) {
            refuse(step, {500, std::string(kNoLeader)});
            return;
        }
        auto source = resolve_(request_, context);
        if (!source) {
            refuse(step, std::move(source.error()));
            return;
        }
        method_ = source->request.method;
        step.open = std::move(*source);
        begun_ = true;
        beat_ = context.now + kExecHeartbeat;
    }

    void take_token(const Bytes& text, const Context& context, SessionStep& step) {
        const auto message = wire::parse_json(text);
        const Value::Map* object = message ? message->as_map() : nullptr;
        if (object == nullptr) {
            refuse(step, {400, "the handshake message is not a JSON object"});
            return;
        }
        std::int64_t version = 0;
        std::string token;
        if (const auto at = object->find("version"); at != object->end()) {
            version = at->second.as_int() != nullptr ? *at->second.as_int() : 0;
        }
        if (const auto at = object->find("auth_token"); at != object->end()) {
            token = at->second.as_string() != nullptr ? *at->second.as_string() : "";
        }
        if (version != kHandshakeVersion) {
            refuse(step, {400, fmt::format("unexpected handshake value: {}", version)});
            return;
        }
        waits_for_token_ = false;
        if (!token.empty() && !request_.peer.starts_with(kMemberPeerPrefix)) {
            std::erase_if(request_.headers, [](const NameValue& field) {
                return field.name == "x-nomad-token";
            });
            request_.headers.push_back({"x-nomad-token", std::move(token)});
        }
        begin(context, step);
    }

    static void take_input(const Bytes& text, SessionStep& step) {
        const auto message = wire::parse_json(text);
        const Value::Map* object = message ? message->as_map() : nullptr;
        if (object == nullptr) {
            refuse(step, {400, "an exec session message is not a JSON object"});
            return;
        }
        protocol::ExecInput input;
        if (const auto at = object->find("stdin"); at != object->end()) {
            const Value::Map* in = at->second.as_map();
            if (in == nullptr && !at->second.is_null()) {
                refuse(step, {400, "the stdin field of an exec message is not a JSON object"});
                return;
            }
            if (in != nullptr) {
                if (const auto data = in->find("data"); data != in->end()) {
                    const std::string* encoded = data->second.as_string();
                    auto bytes = base64_decode(encoded != nullptr ? *encoded : "?");
                    if (!bytes) {
                        refuse(step, {400, "stdin data is not valid base64"});
                        return;
                    }
                    input.stdin_data = std::move(*bytes);
                }
                if (const auto close = in->find("close"); close != in->end()) {
                    input.close_stdin =
                        close->second.as_bool() != nullptr && *close->second.as_bool();
                }
            }
        }
        if (const auto at = object->find("tty_size"); at != object->end()) {
            if (const Value::Map* size = at->second.as_map()) {
                const auto number = [size](const char* name) {
                    const auto found = size->find(name);
                    const std::int64_t* value =
                        found == size->end() ? nullptr : found->second.as_int();
                    return value == nullptr ? 0 : *value;
                };
                input.rows = number("height");
                input.columns = number("width");
            }
        }
        if (!input.stdin_data.empty() || input.close_stdin || input.rows != 0) {
            step.to_node.push_back(encode(input));
        }
    }

    void take_output(const Bytes& bytes, SessionStep& step) {
        const auto output = decode<protocol::ExecOutput>(bytes);
        if (!output) {
            refuse(step, {500, output.error().message});
            return;
        }
        const auto data = [&step](std::string_view stream, const Bytes& piece) {
            if (!piece.empty()) {
                step.messages.push_back(
                    fmt::format("{{\"{}\":{{\"data\":\"{}\"}}}}", stream, base64_encode(piece))
                );
            }
        };
        if (method_ != protocol::CallMethod::Exec && !std::exchange(is_connected_, true)) {
            step.messages.emplace_back("{\"connected\":true}");
        }
        data("stdout", output->stdout_data);
        if (method_ != protocol::kPortForward) {
            data("stderr", output->stderr_data);
        } else if (!output->stderr_data.empty()) {
            step.messages.emplace_back("{\"stdout\":{\"close\":true}}");
        }
        if (output->exited) {
            exited_ = true;
            // A forwarded connection that has broken must not appear to have ended in order.
            if (method_ != protocol::kPortForward) {
                step.messages.emplace_back("{\"stdout\":{\"close\":true}}");
            }
            if (!tty_) {
                step.messages.emplace_back("{\"stderr\":{\"close\":true}}");
            }
            step.messages.push_back(fmt::format(
                "{{\"exited\":true,\"result\":{{\"exit_code\":{}}}}}", output->exit_code
            ));
        }
    }

    void finish(const Result<void>& result, SessionStep& step) {
        if (exited_) {
            step.close = SessionClose{.code = kCloseNormal, .reason = ""};
        } else if (result) {
            refuse(step, {500, "the command terminated without an exit code"});
        } else if (method_ == protocol::kPortForward &&
                   result.error().code == ErrorCode::Unavailable) {
            step.close = SessionClose{
                .code = kCloseTryAgain, .reason = result.error().message.substr(0, kReasonBytesMax)
            };
        } else {
            refuse(step, {http_status(result.error().code), result.error().message});
        }
    }

    Request request_;
    const Route& route_;
    bool waits_for_token_;
    bool tty_;
    protocol::CallMethod method_ = protocol::CallMethod::Exec;
    bool is_connected_ = false;
    bool exited_ = false;
    /// Access was granted and the program asked for.
    bool begun_ = false;
    Instant beat_;
    Resolve resolve_;
};

/// The command as a JSON list of texts.
std::expected<std::vector<std::string>, Refusal> parse_command(const std::string& text) {
    std::vector<std::string> out;
    if (text.empty()) {
        return out;
    }
    const auto value = wire::parse_json(text);
    if (!value) {
        return std::unexpected(
            Refusal{500, "failed to marshal command into json: " + value.error().message}
        );
    }
    if (value->is_null()) {
        return out;
    }
    const auto* list = value->as_list();
    if (list == nullptr) {
        return std::unexpected(Refusal{500, "failed to marshal command into json: it is not a list"}
        );
    }
    for (const Value& item : *list) {
        const std::string* word = item.as_string();
        if (word == nullptr) {
            return std::unexpected(
                Refusal{500, "failed to marshal command into json: it is not a list of strings"}
            );
        }
        out.push_back(*word);
    }
    return out;
}

NodeSource exec_call(
    const state::AllocView& alloc, std::string task, std::vector<std::string> command, bool tty
) {
    NodeSource source;
    source.node = alloc.node_id();
    source.request.method = protocol::CallMethod::Exec;
    source.request.alloc_id = alloc.id();
    source.request.task = std::move(task);
    source.request.command = std::move(command);
    source.request.tty = tty;
    return source;
}

std::expected<state::AllocView, Refusal> find_alloc(
    const Context& context, const std::string& text
) {
    const auto id = Uuid::parse(text);
    const auto alloc = id ? context.state.alloc(*id) : std::nullopt;
    if (!alloc || state::is_hidden_from_its_node(context.state, *alloc)) {
        return std::unexpected(Refusal{404, fmt::format("Unknown allocation \"{}\"", text)});
    }
    return *alloc;
}

bool has_task(const state::AllocView& alloc, std::string_view name) {
    return std::ranges::any_of(alloc.group().tasks, [&](const auto& task) {
        return task.name == name;
    });
}

/// The parts of the query both routes share. Errors are answered before the handshake, as in
/// Nomad.
struct Asked {
    std::string task;
    std::vector<std::string> command;
    bool tty = false;
    bool handshake = false;
};
std::expected<Asked, Outcome> read_query(const Request& request) {
    Asked out;
    auto command = parse_command(text_param(request, "command"));
    if (!command) {
        return std::unexpected(text_response(command.error().status, command.error().text));
    }
    out.command = std::move(*command);
    out.task = text_param(request, "task");
    for (const auto& [name, target] :
         {std::pair("tty", &out.tty), std::pair("ws_handshake", &out.handshake)}) {
        const std::string text = text_param(request, name);
        const auto value = text.empty() ? std::optional(false) : parse_bool(text);
        if (!value) {
            return std::unexpected(text_response(
                500,
                fmt::format(
                    "{} value is not a boolean: strconv.ParseBool: parsing \"{}\": invalid syntax",
                    name,
                    text
                )
            ));
        }
        *target = *value;
    }
    return out;
}

Outcome begin_session(const Request& request, const Asked& asked, Resolve resolve) {
    const Found found = find_route(request.method, request.path);
    NL_ASSERT(found.route != nullptr);
    Session session;
    session.machine = std::make_unique<ExecSession>(
        request, *found.route, asked.handshake, asked.tty, std::move(resolve)
    );
    return session;
}

/// A program beside a task whose driver isolates nothing runs on the node itself.
std::expected<void, Refusal> check_driver(
    const Context& context, const state::AllocView& alloc, std::string_view task
) {
    for (const model::Task& one : alloc.group().tasks) {
        if (one.name == task &&
            jobspec::isolation_of(one.driver) == jobspec::DriverIsolation::None &&
            !may(context, alloc.namespace_(), policy::Capability::AllocNodeExec)) {
            return std::unexpected(Refusal{
                403,
                missing_capability(
                    policy::bit(policy::Capability::AllocNodeExec), alloc.namespace_()
                )
                    .message
            });
        }
    }
    return {};
}

Outcome exec(const Request& request, const PathValues& path, const Context&) {
    auto asked = read_query(request);
    if (!asked) {
        return std::move(asked.error());
    }
    return begin_session(
        request,
        *asked,
        [asked = *asked, id = path[0]](
            const Request&, const Context& context
        ) -> std::expected<NodeSource, Refusal> {
            NL_TRY(auto alloc, find_alloc(context, id));
            if (asked.task.empty()) {
                return std::unexpected(Refusal{400, "must provide task name"});
            }
            if (asked.command.empty()) {
                return std::unexpected(Refusal{400, "command is not present"});
            }
            if (!has_task(alloc, asked.task)) {
                return std::unexpected(
                    Refusal{400, fmt::format("unknown task name \"{}\"", asked.task)}
                );
            }
            NL_TRY_VOID(check_driver(context, alloc, asked.task));
            return exec_call(alloc, asked.task, asked.command, asked.tty);
        }
    );
}

/// Adds the method and its arguments to a call for the task.
using CompleteCall =
    std::function<std::expected<void, Refusal>(const state::AllocView&, protocol::CallRequest&)>;

Outcome begin_stream(const Request& request, const std::string& id, const CompleteCall& complete) {
    const Asked asked{.task = text_param(request, "task"), .command = {}};
    return begin_session(
        request,
        asked,
        [=](const Request&, const Context& context) -> std::expected<NodeSource, Refusal> {
            NL_TRY(auto alloc, find_alloc(context, id));
            if (!has_task(alloc, asked.task)) {
                return std::unexpected(
                    Refusal{400, fmt::format("unknown task name \"{}\"", asked.task)}
                );
            }
            NL_TRY_VOID(check_driver(context, alloc, asked.task));
            NodeSource source = exec_call(alloc, asked.task, {}, false);
            NL_TRY_VOID(complete(alloc, source.request));
            return source;
        }
    );
}

/// Returns the port on which the task listens, given its number or its label; 0 if it is neither.
std::int64_t task_port(const state::AllocView& alloc, const std::string& text) {
    const model::AllocatedResources* resources = alloc.own_resources();
    std::uint16_t number = 0;
    const char* end = text.data() + text.size();
    if (std::from_chars(text.data(), end, number).ptr == end || resources == nullptr ||
        !resources->shared) {
        return text.find_first_not_of("0123456789") == std::string::npos ? number : 0;
    }
    const auto& ports = resources->shared->ports;
    const auto port = std::ranges::find(ports, text, &model::AllocatedPortMapping::label);
    return port == ports.end() ? 0 : port->to > 0 ? port->to : port->value;
}

Outcome forward_port(const Request& request, const PathValues& path, const Context&) {
    NL_TRY(const auto& only_checks, bool_param(request, "check"));
    return begin_stream(
        request,
        path[0],
        [port = text_param(request, "port"), connects = !only_checks.value_or(false)](
            const state::AllocView& alloc, protocol::CallRequest& call
        ) -> std::expected<void, Refusal> {
            call.method = protocol::kPortForward;
            call.offset = task_port(alloc, port);
            call.follow = connects;
            if (call.offset == 0) {
                return std::unexpected(Refusal{
                    400,
                    fmt::format(
                        "\"{}\" is neither a port number nor the label of one of the group's ports",
                        port
                    )
                });
            }
            return {};
        }
    );
}

template <bool Uploads>
Outcome copy_files(const Request& request, const PathValues& path, const Context&) {
    std::vector<std::string> arguments{
        Uploads ? protocol::kCopyUpload : protocol::kCopyDownload, text_param(request, "path")
    };
    if (Uploads) {
        arguments.push_back(text_param(request, "name"));
    }
    if (std::ranges::any_of(arguments, [](const std::string& one) {
            return one.empty() || one.contains('\0');
        })) {
        return text_response(
            400, Uploads ? "a path and a name are required" : "a path is required"
        );
    }
    return begin_stream(
        request,
        path[0],
        [arguments](
            const state::AllocView&, protocol::CallRequest& call
        ) -> std::expected<void, Refusal> {
            call.method = protocol::kCopyFiles;
            call.command = arguments;
            return {};
        }
    );
}

/// An allocation of the job that runs the task, any of them.
std::expected<state::AllocView, Refusal> pick_alloc(
    const Context& context,
    const std::string& ns,
    const std::string& job,
    const std::string& group,
    const std::string& task
) {
    std::vector<state::AllocView> running;
    for (const state::AllocView alloc : context.state.allocs_of_job(ns, job)) {
        if (alloc.client_status() == model::AllocClientStatus::Running &&
            (group.empty() || alloc.group().name == group) && has_task(alloc, task)) {
            running.push_back(alloc);
        }
    }
    if (running.empty()) {
        return std::unexpected(Refusal{
            404, fmt::format("no running allocation of job \"{}\" has task \"{}\"", job, task)
        });
    }
    Rng rng = context.rng();
    return running[static_cast<std::size_t>(
        rng.between(0, static_cast<std::int64_t>(running.size()) - 1)
    )];
}

Outcome action(const Request& request, const PathValues& path, const Context&) {
    auto asked = read_query(request);
    if (!asked) {
        return std::move(asked.error());
    }
    const std::string name = text_param(request, "action");
    if (name.empty()) {
        return text_response(400, "action name must be provided");
    }
    if (asked->task.empty()) {
        return text_response(400, "task name must be provided");
    }
    return begin_session(
        request,
        *asked,
        [asked = *asked,
         job = path[0],
         name](const Request& r, const Context& context) -> std::expected<NodeSource, Refusal> {
            const std::string ns = namespace_of(r);
            if (context.state.job(ns, job) == nullptr) {
                return std::unexpected(Refusal{404, "job not found"});
            }
            const std::string id = text_param(r, "allocID");
            NL_TRY(
                auto alloc,
                id.empty() ? pick_alloc(context, ns, job, text_param(r, "group"), asked.task)
                           : find_alloc(context, id)
            );
            if (alloc.job_id() != job || alloc.namespace_() != ns) {
                return std::unexpected(Refusal{404, fmt::format("Unknown allocation \"{}\"", id)});
            }
            NL_TRY_VOID(check_driver(context, alloc, asked.task));
            for (const model::Task& task : alloc.group().tasks) {
                if (task.name != asked.task) {
                    continue;
                }
                for (const model::Action& one : task.actions) {
                    if (one.name == name) {
                        std::vector<std::string> command{one.command};
                        command.insert(command.end(), one.args.begin(), one.args.end());
                        return exec_call(alloc, asked.task, std::move(command), asked.tty);
                    }
                }
            }
            return std::unexpected(Refusal{
                404,
                fmt::format(
                    "action \"{}\" does not exist in task \"{}\" of job \"{}\"",
                    name,
                    asked.task,
                    job
                )
            });
        }
    );
}

constexpr Route kExecRoutes[] = {
    {{kGet,
      "/v1/client/allocation/{alloc}/exec",
      Where::Server,
      "alloc:alloc-exec",
      "task command tty ws_handshake"},
     "Run a command in a task's environment (WebSocket).",
     exec,
     {.timer = "alloc.exec", .speaks = Speaks::WebSocket}},
    {{kGet,
      "/v1/client/allocation/{alloc}/port-forward",
      Where::Server,
      "alloc:alloc-exec",
      "task port check"},
     "Connect to a TCP port of a task (WebSocket).",
     forward_port,
     {.speaks = Speaks::WebSocket}},
    {{kGet, "/v1/client/allocation/{alloc}/download", Where::Server, "alloc:alloc-exec", "task path"
     },
     "Copy a file or a directory out of a task (WebSocket).",
     copy_files<false>,
     {.speaks = Speaks::WebSocket}},
    {{kGet,
      "/v1/client/allocation/{alloc}/upload",
      Where::Server,
      "alloc:alloc-exec",
      "task path name"},
     "Copy a file or a directory into a task (WebSocket).",
     copy_files<true>,
     {.speaks = Speaks::WebSocket}},
    {{kGet,
      "/v1/job/{id*}/action",
      Where::Server,
      "ns:alloc-exec",
      "action task allocID group tty command ws_handshake"},
     "Run an action of a task (WebSocket).",
     action,
     {.speaks = Speaks::WebSocket, .reserves_end = true}},
};

}  // namespace

std::span<const Route> exec_routes() {
    return kExecRoutes;
}

}  // namespace nl::api
