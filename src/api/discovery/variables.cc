// Routes of variables and their locks. Items are encrypted before they are proposed: what is
// replicated and stored is ciphertext.
#include "api/access/acl.h"
#include "api/access/keyring.h"
#include "api/handling/body.h"
#include "api/handling/cas.h"
#include "api/handling/listing.h"
#include "api/handling/reading.h"
#include "api/handling/writing.h"
#include "api/status.h"
#include "model/consul_kv.h"
#include "policy/variable_items.h"
#include "server/version_values.h"
#include "state/commands/settings.h"
#include "state/queries/quota_storage.h"
#include "wire/json.h"

#include <algorithm>
#include <charconv>

namespace nl::api {
namespace {

using commands::VariableOp;
using policy::VariableCapability;

constexpr std::size_t kPathCharsMax = 128;
constexpr std::size_t kItemsBytesMax = 64U << 10;
constexpr Duration kLockTtlDefault = seconds(15);
constexpr Duration kLockTtlMin = seconds(10);
constexpr Duration kLockTtlMax = hours(24);

/// Errors of the servers' own checks bear this in Nomad.
Response rpc_refusal(std::string_view text) {
    return coded_response(400, fmt::format("RPC Error:: 400,{}", text));
}

// ---- checks

/// Consul keys have Consul's limits, so that they can be imported and edited as variables.
bool is_consul_key(std::string_view path) {
    return path.starts_with(model::consul_kv::kPathPrefix);
}

bool is_path(std::string_view path) {
    const std::size_t most = is_consul_key(path) ? model::consul_kv::kPathCharsMax : kPathCharsMax;
    return !path.empty() && path.size() <= most && std::ranges::all_of(path, [](char c) {
        return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
               c == '-' || c == '_' || c == '~' || c == '/';
    });
}

/// Why the path may not be written; "" if it may.
std::string path_problem(std::string_view path) {
    if (!is_path(path)) {
        return fmt::format(
            "invalid path \"{}\": use 1 to {} letters, digits and the characters - _ ~ /",
            path,
            is_consul_key(path) ? model::consul_kv::kPathCharsMax : kPathCharsMax
        );
    }
    if (path == "nomad") {
        return "\"nomad\" is a reserved top-level directory path, but you may write variables to "
               "\"nomad/jobs\", \"nomad/job-templates\", or below";
    }
    if (!path.starts_with("nomad/") || path == "nomad/jobs" || path.starts_with("nomad/jobs/")) {
        return "";
    }
    constexpr std::string_view kTemplates = "nomad/job-templates";
    if (path == kTemplates) {
        return "\"nomad/job-templates\" is a reserved directory path, but you may write variables "
               "at the level below it, for example, \"nomad/job-templates/template-name\"";
    }
    if (path.starts_with(kTemplates) && path[kTemplates.size()] == '/') {
        const std::string_view name = path.substr(kTemplates.size() + 1);
        return !name.empty() && name.find('/') == std::string_view::npos
                   ? ""
                   : "\"nomad/job-templates\" is a reserved directory path, but you may write "
                     "variables at the level below it, for example, "
                     "\"nomad/job-templates/template-name\"";
    }
    return "only paths at \"nomad/jobs\" or \"nomad/job-templates\" and below are valid paths "
           "under the top-level \"nomad\" directory";
}

// ---- showing

/// The id of a lock is what its holder proves itself with: readers see that there is one.
void hide_lock(model::VariableMetadata& meta, const Context& c) {
    if (meta.lock && !may_variable(c, meta.namespace_, meta.path, VariableCapability::Write)) {
        meta.lock->id.clear();
    }
}

model::VariableDecrypted with_meta(const model::VariableMetadata& meta) {
    model::VariableDecrypted out;
    out.namespace_ = meta.namespace_;
    out.path = meta.path;
    out.lock = meta.lock;
    out.create_index = meta.create_index;
    out.create_time = meta.create_time;
    out.modify_index = meta.modify_index;
    out.modify_time = meta.modify_time;
    return out;
}

/// Errors: Unavailable while this server does not hold the key; Corruption.
Result<StringMap> decrypted(const state::VariableRow& row, const Context& c) {
    const auto open = [&c](const state::VariableRow& one) {
        return policy::open_items(
            c.keyring.get(), one.key_id, one.meta.namespace_, one.meta.path, one.data.bytes
        );
    };
    NL_TRY(StringMap items, open(row));
    return server::items_through_set(
        row, std::move(items), server::value_set_for_reader(c.state, row, nullptr), open
    );
}

// ---- reading

Result<Look> variables_after(const Context& c, const Query& query, std::uint64_t after) {
    std::uint64_t index_sum = 0;
    std::vector<const state::VariableRow*> rows;
    const bool all = query.ns == kAllNamespaces;
    for (const auto& row :
         all ? c.state.variables() : c.state.variables(query.ns, query.options.prefix)) {
        if (row.meta.path.starts_with(query.options.prefix) &&
            visible(
                c, query.ns, {policy::ObjectKind::Variable, row.meta.namespace_, row.meta.path}
            )) {
            index_sum += row.meta.modify_index.value;
            if (after == 0 || row.meta.modify_index.value > after) {
                rows.push_back(&row);
            }
        }
    }
    NL_TRY(
        Look look,
        list_page(
            rows,
            query.options,
            TokenKind::Text,
            [](const auto* row) {
                return SortToken{0, row->meta.namespace_ + "." + row->meta.path};
            },
            [](const auto* row, auto only) { return wire::to_value(row->meta, only); },
            [&](std::string& out, const auto* row) {
                model::VariableMetadata meta = row->meta;
                hide_lock(meta, c);
                wire::append_json(out, meta);
            }
        )
    );
    look.index = waitable_index(c, TableId::Variables);
    look.keys = {watch_list(TableId::Variables, query.ns)};
    if (after > 0) {
        look.response.headers.push_back({"X-Nomad-Index-Sum", std::to_string(index_sum)});
    }
    return look;
}

Outcome list_variables(const Request& request, const PathValues&, const Context& context) {
    const std::string_view text = request.param("modified_after").value_or("0");
    std::uint64_t after = 0;
    const auto [end, error] = std::from_chars(text.begin(), text.end(), after);
    if (error != std::errc() || end != text.end()) {
        return coded_response(
            400, "modified_after must be an index, such as the value of X-Nomad-Index"
        );
    }
    return read(
        request,
        context,
        [ns = namespace_of(request), after](const Context& c, const ReadOptions& options) {
            return variables_after(c, {.ns = ns, .id = "", .options = options}, after);
        }
    );
}

Result<Look> get_variable(const Context& c, const Query& query) {
    const state::WatchKey key = state::watch_row(TableId::Variables, query.ns, query.id);
    const auto* row = c.state.variable(query.ns, query.id);
    if (row == nullptr) {
        Look look = missing(c, TableId::Variables, "variable not found");
        look.keys = {key};
        return look;
    }
    model::VariableMetadata meta = row->meta;
    hide_lock(meta, c);
    model::VariableDecrypted shown = with_meta(meta);
    NL_TRY(shown.items, decrypted(*row, c));
    return Look{json_response(wire::to_json(shown)), row->meta.modify_index, {key}, {}};
}

Outcome no_path(const Request&, const PathValues&, const Context&) {
    return coded_response(400, "missing variable path");
}

// ---- writing

Response with_index(Response response, Index index) {
    response.headers.push_back({"X-Nomad-Index", fmt::format("{}", index)});
    return response;
}

/// Returns the variable as the command left it, which later commands may have changed.
const state::VariableRow* variable_after(
    const Context& c, const Applied& applied, const std::string& ns, const std::string& path
) {
    return (applied.state_after ? applied.state_after : c.state).variable(ns, path);
}

/// What a check-and-set met instead: the variable as it stands, for its writer to compare. Of one
/// whose lock somebody else holds no more than its name is told.
Response conflict_response(
    const Context& c, const std::string& ns, const std::string& path, const Applied& applied
) {
    model::VariableDecrypted shown;
    shown.namespace_ = ns;
    shown.path = path;
    const bool is_locked = applied.result.error().reason == ErrorReason::VariableLocked;
    // Without the state at the command, the index is all that is known of a variable that has
    // changed since.
    shown.modify_index = applied.conflict_index;
    const auto* row = is_locked ? nullptr : variable_after(c, applied, ns, path);
    if (row != nullptr && row->meta.modify_index == applied.conflict_index) {
        model::VariableMetadata meta = row->meta;
        hide_lock(meta, c);
        shown = with_meta(meta);
        if (may_variable(c, ns, path, VariableCapability::Read)) {
            if (auto items = decrypted(*row, c)) {
                shown.items = std::move(*items);
            }
        }
    }
    return coded_response(409, wire::to_json(shown));
}

/// As Nomad does, a write that met another variable tells the index, and so does one that wanted a
/// lock and met none.
Answering refusing(std::string ns, std::string path, bool wants_lock) {
    return [ns = std::move(ns),
            path = std::move(path),
            wants_lock](const Context& c, const Applied& applied) -> Outcome {
        const Error& error = applied.result.error();
        if (error.code == ErrorCode::ResourceExhausted) {
            return coded_response(400, error.message);
        }
        const bool conflict = error.code == ErrorCode::Conflict;
        Response out = conflict ? conflict_response(c, ns, path, applied)
                                : coded_response(http_status(error.code), error.message);
        return conflict == wants_lock ? out : with_index(std::move(out), applied.index);
    };
}

/// A write as it came, checked so far as the request alone tells.
struct Write {
    VariableOp op = VariableOp::Set;
    std::string ns;
    std::string path;
    Index check_index;
    Box<model::VariableLock> lock;
    StringMap items;
    bool has_items = false;
};

Outcome propose_write(Write write, const Context& context) {
    commands::VariableApply command;
    command.op = write.op;
    command.check_index = write.check_index;
    state::VariableRow& row = command.variable;
    row.meta.namespace_ = write.ns;
    row.meta.path = write.path;
    row.meta.lock = write.lock;
    if (write.has_items) {
        const policy::RootKey* key = active_key(context);
        if (key == nullptr) {
            return await_key(context, [write = std::move(write)](const Context& c) {
                return propose_write(write, c);
            });
        }
        row.key_id = key->id;
        row.data.bytes = policy::seal_items(
            *key,
            write.ns,
            write.path,
            write.items,
            BytesView(context.secret_entropy.data(), context.secret_entropy.size())
        );
        const auto* old = context.state.variable(write.ns, write.path);
        const std::size_t before = old == nullptr ? 0 : old->data.bytes.size();
        const auto room = state::check_storage(
            context.state.tables(),
            write.ns,
            context.agent->region,
            {.variables = static_cast<std::int64_t>(row.data.bytes.size()) -
                          static_cast<std::int64_t>(before)}
        );
        if (!room) {
            return coded_response(400, room.error().message);
        }
    }
    const bool locks = write.op == VariableOp::LockAcquire || write.op == VariableOp::LockRelease;
    auto refused = refusing(write.ns, write.path, locks);
    return propose(
        command,
        context,
        [write = std::move(write)](const Context& c, const Applied& applied) -> Outcome {
            const auto* stored = variable_after(c, applied, write.ns, write.path);
            model::VariableDecrypted shown;
            if (stored != nullptr && stored->meta.modify_index == applied.index) {
                shown = with_meta(stored->meta);
            } else {
                // Someone else has written meanwhile: what is told is this write's own end.
                shown.namespace_ = write.ns;
                shown.path = write.path;
                shown.lock =
                    write.op == VariableOp::LockRelease ? Box<model::VariableLock>() : write.lock;
                shown.modify_index = applied.index;
                shown.create_index = stored != nullptr ? stored->meta.create_index : applied.index;
            }
            if (write.op != VariableOp::LockRelease) {
                if (write.has_items) {
                    shown.items = write.items;
                } else if (stored != nullptr &&
                           may_variable(c, write.ns, write.path, VariableCapability::Read)) {
                    if (auto items = decrypted(*stored, c)) {
                        shown.items = std::move(*items);
                    }
                }
            }
            return with_index(json_response(wire::to_json(shown)), applied.index);
        },
        std::move(refused)
    );
}

Outcome renew(const Write& write, const Context& context) {
    const auto* row = context.state.variable(write.ns, write.path);
    if (row == nullptr) {
        return coded_response(404, "variable doesn't exist");
    }
    if (!row->meta.lock) {
        return coded_response(409, "variable doesn't hold a lock");
    }
    if (row->meta.lock->id != write.lock->id) {
        return coded_response(409, std::string(commands::kVariableLocked));
    }
    return ask_servers(
        {RenewLock{write.ns, write.path, write.lock->id}},
        [meta = row->meta](const Context& c, const ServerAnswered& answered) -> Outcome {
            if (!answered.result) {
                const Error& error = answered.result.error();
                return coded_response(http_status(error.code), error.message);
            }
            return with_index(
                json_response(wire::to_json(meta)), c.state.table_index(TableId::Variables)
            );
        }
    );
}

/// Errors: an answer.
std::expected<Write, Response> read_write(
    const Request& request, const std::string& path, const Value& body
) {
    const auto refuse = [](std::string text) {
        return std::unexpected(coded_response(400, std::move(text)));
    };
    auto given = wire::from_value<model::VariableDecrypted>(body);
    if (!given) {
        return refuse(given.error().message);
    }
    const auto cas = cas_param(request);
    if (!cas) {
        return refuse(cas.error().message);
    }
    Write out;
    out.ns = given->namespace_.empty() ? namespace_of(request) : std::move(given->namespace_);
    out.path = path;
    out.lock = std::move(given->lock);
    out.has_items = member(body, "Items") != nullptr;
    out.items = std::move(given->items);
    const bool acquire = request.param("lock-acquire").has_value();
    const bool release = request.param("lock-release").has_value();
    const bool renewal = request.param("lock-renew").has_value();
    if (acquire + release + renewal > 1) {
        return refuse("multiple lock operations");
    }
    if ((acquire || release || renewal) && *cas) {
        return refuse("CAS can't be used with lock operations");
    }
    if (acquire) {
        out.op = VariableOp::LockAcquire;
    } else if (release) {
        out.op = VariableOp::LockRelease;
    } else if (*cas) {
        out.op = VariableOp::CheckAndSet;
        out.check_index = **cas;
    }
    return out;
}

Outcome put_variable(const Request& request, const PathValues& path, const Context& context) {
    NL_TRY(const auto& body, body_object(request));
    NL_TRY(auto read, read_write(request, path[0], body));
    Write& write = read;
    if (!may_variable(context, write.ns, write.path, VariableCapability::Write)) {
        return denied();
    }
    if (write.ns == kAllNamespaces) {
        return rpc_refusal("can not target wildcard (\"*\")namespace");
    }
    if (std::string problem = path_problem(write.path); !problem.empty()) {
        return with_index(rpc_refusal(problem), Index(0));
    }
    std::size_t size = 0;
    for (const auto& [key, value] : write.items) {
        size += key.size() + value.size();
    }
    if (is_consul_key(write.path)) {
        if (size > model::consul_kv::kItemsBytesMax ||
            !model::consul_kv::check_value_size(model::consul_kv::entry_of(write.items).value)) {
            return rpc_refusal("the values of Consul keys are limited to 512KiB");
        }
    } else if (size > kItemsBytesMax) {
        return rpc_refusal("variables are limited to 64KiB in total size");
    }
    const bool renewal = request.param("lock-renew").has_value();
    if (write.op == VariableOp::LockRelease || renewal) {
        if (!write.lock || write.lock->id.empty()) {
            return renewal ? coded_response(500, problems_text({"missing lock ID"}))
                           : rpc_refusal("missing lock information");
        }
        if (write.op == VariableOp::LockRelease && !write.items.empty()) {
            return rpc_refusal("lock release operation doesn't take variable items");
        }
        write.has_items = false;
        return renewal ? renew(write, context) : propose_write(std::move(write), context);
    }
    if (write.op == VariableOp::LockAcquire) {
        model::VariableLock lock = write.lock ? *write.lock : model::VariableLock{};
        lock.ttl = lock.ttl == Duration{} ? kLockTtlDefault : lock.ttl;
        lock.lock_delay = lock.lock_delay == Duration{} ? kLockTtlDefault : lock.lock_delay;
        std::vector<std::string> problems;
        if (lock.ttl < Duration{} || lock.lock_delay < Duration{}) {
            problems.emplace_back("Lock delay and TTL must be positive");
        }
        if (lock.ttl < kLockTtlMin || lock.ttl > kLockTtlMax) {
            problems.emplace_back("TTL must be between 10 seconds and 24 hours");
        }
        if (!problems.empty()) {
            return with_index(rpc_refusal(problems_text(problems)), Index(0));
        }
        if (lock.id.empty()) {
            lock.id = secret_id(context, 1).str();
        }
        write.lock = std::move(lock);
        write.has_items = write.has_items && !write.items.empty();
        return propose_write(std::move(write), context);
    }
    if (write.lock && (write.lock->ttl != Duration{} || write.lock->lock_delay != Duration{})) {
        return rpc_refusal("RPC Error:: 400,variable should not contain lock definition");
    }
    if (!write.has_items || write.items.empty()) {
        return coded_response(400, "variable missing required Items object");
    }
    return propose_write(std::move(write), context);
}

bool holds_backup_keys(std::string_view path) {
    return path == "nomad/backup-key" || path == "nomad/store" || path == "nomad/private/backup";
}

Outcome remove_variable(const Request& request, const PathValues& path, const Context& context) {
    const auto cas = cas_param(request);
    if (!cas) {
        return coded_response(400, cas.error().message);
    }
    commands::VariableApply command;
    command.op = *cas ? VariableOp::CheckAndDelete : VariableOp::Delete;
    command.check_index = cas->value_or(Index(0));
    command.variable.meta.namespace_ = namespace_of(request);
    command.variable.meta.path = path[0];
    if (command.variable.meta.namespace_ == kAllNamespaces) {
        return rpc_refusal("can not target wildcard (\"*\")namespace");
    }
    if (command.variable.meta.namespace_ == "default" && holds_backup_keys(path[0]) &&
        request.param("force") != "true") {
        return coded_response(
            400,
            fmt::format(
                "the backups cannot be read without the variable \"{0}\"; if it is damaged, delete "
                "it with `nomad-lite operator api -X DELETE '/v1/var/{0}?force=true'`",
                path[0]
            )
        );
    }
    auto refused = refusing(command.variable.meta.namespace_, path[0], false);
    return propose(
        command,
        context,
        [](const Context&, const Applied& applied) -> Outcome {
            return with_index(Response{204, {}, {}}, applied.index);
        },
        std::move(refused)
    );
}

constexpr Route kVariablesRoutes[] = {
    {{kGet, "/v1/vars", Where::Server, "seen", "modified_after"},
     "List variables.",
     list_variables,
     {.answer = "[]VariableMetadata", .timer = "variables.list"}},
    {{kGet, "/v1/var/{path*}", Where::Server, "var:read", ""},
     "Read a variable.",
     reads<get_variable>,
     {.timer = "variables.read"}},
    {{kPut,
      "/v1/var/{path*}",
      Where::Leader,
      "written-var:write",
      "cas lock-acquire lock-release lock-renew"},
     "Write a variable, or manage its lock.",
     put_variable,
     {.timer = "variables.apply", .index_when_denied = true}},
    {{kDelete, "/v1/var/{path*}", Where::Leader, "var:destroy", "cas force"},
     "Delete a variable.",
     remove_variable,
     {.index_when_denied = true}},
    {{kAny, "/v1/var/", Where::Local, "any", ""},
     "Reject a request without a variable path.",
     no_path},
};

}  // namespace

std::span<const Route> variable_routes() {
    return kVariablesRoutes;
}

}  // namespace nl::api
