// Routes to list and download outputs and to configure their store, which Nomad does not have.
// Files are read through a node that can reach the store.
#include "api/access/keyring.h"
#include "api/allocations/byte_stream.h"
#include "api/handling/body.h"
#include "api/handling/json_text.h"
#include "api/handling/params.h"
#include "api/handling/writing.h"
#include "api/jobs/ownership.h"
#include "api/routes.h"
#include "api/runs/output_locations.h"
#include "api/runs/output_store.h"
#include "api/status.h"
#include "base/bytes.h"
#include "crypto/aws_signature.h"
#include "crypto/hash.h"
#include "model/runs/output.h"
#include "model/runs/reused_outputs.h"
#include "model/runs/submitted.h"
#include "policy/variable_items.h"
#include "state/commands/settings.h"
#include "wire/value_json.h"

#include <algorithm>
#include <array>
#include <utility>

namespace nl::api {
namespace {

// ---- reading

/// Selects the job and run whose outputs are requested.
struct OutputsOf {
    /// "NAMESPACE/JOB/"
    std::string prefix;
    /// A job version or the suffix of a child job's ID; empty for the latest run.
    std::string run;
    bool all = false;
    /// The run's record, if the job has one. It names the items that earlier runs have produced.
    Uuid record;
};

OutputsOf outputs_of(const Request& request, const std::string& id, const Context& c) {
    const std::string ns = namespace_of(request);
    OutputsOf out;
    std::string job = id;
    // A child's outputs are stored under its parent, even after both are garbage-collected.
    const auto known = c.state.job(ns, id);
    for (const std::string_view mark : {"/periodic-", "/dispatch-"}) {
        const std::size_t at = id.rfind(mark);
        if (at != std::string::npos && (known == nullptr || !known->parent_id.empty())) {
            job = id.substr(0, at);
            out.run = id.substr(at + 1);
        }
    }
    out.prefix = fmt::format("{}/{}/", ns, model::output_part(job));
    if (const std::string version = text_param(request, "version"); !version.empty()) {
        out.run = version;
    }
    out.all = parse_bool(text_param(request, "all")).value_or(false);
    const model::Run* newest = nullptr;
    for (const model::Run& run : c.state.runs_of_job(ns, id)) {
        const bool is_meant = out.run.empty() || out.run == fmt::to_string(run.job_version);
        if (is_meant && (newest == nullptr || newest->create_index < run.create_index)) {
            newest = &run;
        }
    }
    out.record = newest != nullptr && !out.all ? newest->id : Uuid{};
    return out;
}

using Entries = std::vector<model::OutputEntry>;

/// Returns the files of the items that a resumed run did not run again.
Entries outputs_reused_by(const Uuid& run, const Entries& all, const Context& c) {
    Entries out;
    for (const model::RunStep& step : c.state.run_steps(run)) {
        if (!step.reused.empty()) {
            const Entries own =
                model::reused_outputs(all, step.name, model::reused_attempts(step.reused));
            out.insert(out.end(), own.begin(), own.end());
        }
    }
    return out;
}

/// Lists the outputs of the requested run, and passes them to `then`.
Outcome with_entries(
    const Request& request,
    const std::string& id,
    const Context& context,
    std::function<Outcome(const Context&, std::string prefix, Entries)> then
) {
    OutputsOf requested = outputs_of(request, id, context);
    std::string prefix = requested.prefix;
    std::string location = text_param(request, "location");
    if (location.starts_with('/') || location.contains('\0') ||
        model::has_dot_component(location)) {
        return text_response(400, "location must be the Location of a listed output");
    }
    return find_outputs(
        std::move(prefix),
        context,
        [requested = std::move(requested),
         then = std::move(then)](const Context& c, Result<FoundOutputs>&& found) -> Outcome {
            if (!found) {
                return error_response(found.error());
            }
            Entries& entries = found->entries;
            if (entries.empty() && !found->away.empty()) {
                return error_response(Error{
                    .code = ErrorCode::Unavailable,
                    .message = fmt::format(
                        "{}: {}", model::kOutputsUnreachable, fmt::join(found->away, ", ")
                    ),
                    .reason = ErrorReason::OutputsUnreachable
                });
            }
            Entries reused = outputs_reused_by(requested.record, entries, c);
            if (!requested.run.empty()) {
                std::erase_if(entries, [&](const model::OutputEntry& one) {
                    return !model::output_run_is(one.run, requested.run);
                });
            }
            if (!requested.all && !entries.empty()) {
                // Entries are sorted by run.
                const std::string newest = entries.back().run;
                std::erase_if(entries, [&](const model::OutputEntry& one) {
                    return one.run != newest;
                });
            }
            // A resumed run may have stored nothing. Of an earlier one, only the reused items
            // count.
            const model::Run* record = c.state.run(requested.record);
            if (record != nullptr && !reused.empty() && requested.run.empty()) {
                std::erase_if(entries, [&](const model::OutputEntry& one) {
                    const model::RunStep* step = c.state.run_step(record->id, one.step);
                    return step != nullptr && !step->reused.empty() &&
                           !model::output_run_is(one.run, fmt::to_string(record->job_version));
                });
            }
            std::erase_if(reused, [&](const model::OutputEntry& one) {
                const auto [first, last] =
                    std::ranges::equal_range(entries, one.step, {}, &model::OutputEntry::step);
                return first != last && first->run == one.run;
            });
            entries.insert(entries.begin(), reused.begin(), reused.end());
            return then(c, requested.prefix, std::move(entries));
        },
        std::move(location)
    );
}

/// Returns the path in the form that the download route accepts.
std::string path_of(const model::OutputEntry& one, bool is_short) {
    return fmt::format(
        "{}/{}{}",
        one.step,
        one.copy == model::kOutputOnlyCopy ? "" : one.copy + "/",
        is_short ? model::output_short_name(one.name) : std::string_view(one.name)
    );
}

Outcome read_output_file(
    const Request& request, const std::string& job, std::string wanted, const Context& context
);

Outcome list_outputs_of_job(
    const Request& request, const PathValues& path, const Context& context
) {
    if (std::string file = text_param(request, "file"); !file.empty()) {
        return read_output_file(request, path[0], std::move(file), context);
    }
    return with_entries(
        request,
        path[0],
        context,
        [](const Context&, const std::string&, const Entries& entries) -> Outcome {
            Value::List out;
            for (const model::OutputEntry& one : entries) {
                const std::size_t dot = std::min(one.run.find('.'), one.run.size() - 1);
                out.emplace_back(ValueMap{
                    {"Run", model::output_text(one.run.substr(dot + 1))},
                    {"Step", one.step},
                    {"Copy", one.copy == model::kOutputOnlyCopy ? "" : one.copy},
                    {"Name", one.name},
                    {"Path", path_of(one, false)},
                    {"Location", fmt::format("{}/{}/{}", one.run, one.step, one.copy)},
                    {"Object", fmt::format("{}/{}", one.node, model::output_name(one))},
                    {"Size", one.size},
                    {"Succeeded", one.good()},
                });
            }
            return json_response(wire::write_json(Value(std::move(out))));
        }
    );
}

Outcome read_output(const Request& request, const PathValues& path, const Context& context) {
    // A directory can also be named "output", so split at the first occurrence.
    constexpr std::string_view kMark = "/output/";
    const std::string whole = path[0] + std::string(kMark) + path[1];
    const std::size_t at = whole.find(kMark);
    return read_output_file(request, whole.substr(0, at), whole.substr(at + kMark.size()), context);
}

Outcome stream_output(const std::string& prefix, const model::OutputEntry& file, const Context& c) {
    NL_TRY(auto call, output_read_call(prefix, file, c));
    Stream stream;
    stream.headers = {
        {"Content-Type", "application/octet-stream"}, {"X-Content-Type-Options", "nosniff"}
    };
    stream.source = std::move(call);
    stream.machine = byte_stream();
    return stream;
}

Outcome read_output_file(
    const Request& request, const std::string& job, std::string wanted, const Context& context
) {
    // A listing for each file would make the download of all of them quadratic.
    if (const std::string object = text_param(request, "object"); !object.empty()) {
        const std::size_t slash = std::min(object.find('/'), object.size() - 1);
        const auto node = Uuid::parse(object.substr(0, slash));
        const std::string name = object.substr(slash + 1);
        model::OutputEntry file;
        // An escape in the step's name must not turn into another path.
        if (!node || name.contains('\0') || !model::read_output_name(name, file) ||
            model::output_name(file) != name) {
            return text_response(400, "object must be the Object of a listed output");
        }
        file.node = *node;
        return stream_output(outputs_of(request, job, context).prefix, file, context);
    }
    return with_entries(
        request,
        job,
        context,
        [wanted = std::move(wanted
         )](const Context& c, const std::string& prefix, const Entries& entries) -> Outcome {
            const model::OutputEntry* found = nullptr;
            for (const bool is_short : {false, true}) {
                for (const model::OutputEntry& one : entries) {
                    if (found == nullptr && path_of(one, is_short) == wanted) {
                        found = &one;
                    }
                }
            }
            if (found == nullptr) {
                return text_response(404, fmt::format("output \"{}\" not found", wanted));
            }
            return stream_output(prefix, *found, c);
        }
    );
}

Outcome retry_output_upload(const Request&, const PathValues& path, const Context& context) {
    const auto id = Uuid::parse(path[0]);
    const auto alloc = id ? context.state.alloc(*id) : std::nullopt;
    if (!alloc) {
        return text_response(404, fmt::format("Unknown allocation \"{}\"", path[0]));
    }
    WaitNode call;
    call.node = alloc->node_id();
    call.request.method = protocol::kOutputKeep;
    call.request.alloc_id = *id;
    return ask_node(std::move(call), [](const Context&, const NodeAnswered& reply) -> Outcome {
        if (!reply.items) {
            return error_response(reply.items.error());
        }
        const std::string message = reply.items->empty() ? "" : reply.items->front();
        return json_response("{\"Kept\":" + json_quote(message) + "}");
    });
}

// ---- the store

/// Returns the node in the path if it is the caller, otherwise null.
const model::Node* calling_node(
    const Request& request, const PathValues& path, const Context& context
) {
    const auto secret = Uuid::parse(request.header("x-nomad-token").value_or(""));
    const model::Node* node = secret ? context.state.node_by_secret(*secret) : nullptr;
    return node == nullptr || node->id.str() != path[0] ? nullptr : node;
}

Outcome put_output_node(const Request& request, const PathValues& path, const Context& context) {
    const model::Node* node = calling_node(request, path, context);
    if (node == nullptr) {
        return text_response(403, std::string(kPermissionDenied));
    }
    const auto access = decode<protocol::OutputAccess>(request.body);
    return access ? record_output_node(node->id, access->alloc, context)
                  : error_response(access.error());
}

/// Handles a node's request, which is binary-encoded (protocol/output_calls.h).
Outcome authorize_output_access(
    const Request& request, const PathValues& path, const Context& context
) {
    const model::Node* node = calling_node(request, path, context);
    if (node == nullptr) {
        return text_response(403, std::string(kPermissionDenied));
    }
    const auto access = decode<protocol::OutputAccess>(request.body);
    const auto store = output_store(context);
    if (!access || !store) {
        return error_response(access ? store.error() : access.error());
    }
    NL_TRY(const auto& permit, permit_output(*store, *access, node->id, context));
    if (store->kind == protocol::kStoreOfNodes && !access->method.empty()) {
        return access_remote_outputs(*access, context);
    }
    Response out{200, {{"Content-Type", "application/octet-stream"}}, encode(permit)};
    return out;
}

constexpr std::array<std::pair<const char*, const char*>, 10> kStoreFields{{
    {"Kind", "kind"},
    {"Volume", "volume"},
    {"Endpoint", "endpoint"},
    {"Bucket", "bucket"},
    {"Region", "region"},
    {"Prefix", "prefix"},
    {"AccessKeyID", "access_key_id"},
    {"SecretAccessKey", "secret_access_key"},
    {"SessionToken", "session_token"},
    {"Addressing", "addressing"},
}};

std::string store_problem(const StringMap& items) {
    const std::string& kind = items.at("kind");
    if (kind == "volume") {
        return items.at("volume").empty() ? "a store of kind volume requires a volume name" : "";
    }
    if (kind == protocol::kStoreOfNodes) {
        return "";
    }
    if (kind != "s3") {
        return fmt::format("the store kind must be nodes, volume or s3, got \"{}\"", kind);
    }
    for (const char* name : {"bucket", "region", "access_key_id", "secret_access_key"}) {
        if (items.at(name).empty()) {
            return fmt::format("a store of kind s3 requires {}", name);
        }
    }
    if (const std::string& style = items.at("addressing");
        !style.empty() && style != "path" && style != "virtual") {
        return fmt::format("addressing must be path or virtual, got \"{}\"", style);
    }
    return crypto::endpoint_problem(items.at("endpoint"));
}

/// `test` is empty if the settings were not tested.
std::string store_test_json(const std::optional<StoreTest>& test) {
    const StoreTest result = test.value_or(StoreTest{});
    return wire::write_json(Value(ValueMap{
        {"Tested", test.has_value()},
        {"Problem", result.problem},
        {"Warning", result.warning},
        {"Note", result.note}
    }));
}

using AfterStoreTest = std::function<Outcome(const Context&, const std::optional<StoreTest>&)>;

Outcome test_bucket(
    const OutputStoreConfig& store, bool is_new, const Context& context, AfterStoreTest then
) {
    if (store.kind != "s3" || !context.agent->test_store) {
        return then(context, std::nullopt);
    }
    const auto tested = std::make_shared<StoreTest>();
    const auto work = [tested, store, is_new, test = context.agent->test_store] {
        *tested = test(store, is_new);
    };
    return ask_servers(
        {RunAside{work}},
        [tested, then = std::move(then)](const Context& c, const ServerAnswered& ran) -> Outcome {
            NL_TRY_VOID(ran.result);
            return then(c, *tested);
        }
    );
}

/// Returns a failed test if the name of a directory store is probably misspelled. Its contents do
/// not matter, because applying the settings again accepts a replaced directory.
std::optional<StoreTest> test_directory(const std::string& volume, const Context& context) {
    bool has_nodes = false;
    for (const model::Node& node : context.state.nodes()) {
        if (node.host_volumes.contains(volume)) {
            return std::nullopt;
        }
        has_nodes = true;
    }
    const StoreTest failed{
        .problem = fmt::format("finds no node with the host volume \"{}\"", volume)
    };
    return has_nodes ? std::optional(failed) : std::nullopt;
}

Outcome write_store(StringMap items, std::string response, const Context& context) {
    const policy::RootKey* key = active_key(context);
    if (key == nullptr) {
        return await_key(context, [items = std::move(items), response](const Context& c) {
            return write_store(items, response, c);
        });
    }
    const BytesView entropy(context.secret_entropy.data(), context.secret_entropy.size());
    items["grant_key"] =
        hex_encode(crypto::hkdf_sha256(entropy, "", "grants for outputs", crypto::kSha256Bytes));
    commands::VariableApply command;
    command.op = commands::VariableOp::Set;
    command.variable.meta.namespace_ = kStoreNamespace;
    command.variable.meta.path = kStorePath;
    command.variable.key_id = key->id;
    command.variable.data.bytes =
        policy::seal_items(*key, kStoreNamespace, kStorePath, std::move(items), entropy);
    return propose(command, context, [response](const Context&, const Applied& applied) -> Outcome {
        return write_response(response, applied.index);
    });
}

Outcome put_store(const Request& request, const PathValues&, const Context& context) {
    NL_TRY(const auto& body, body_object(request));
    StringMap items;
    for (const auto& [field, item] : kStoreFields) {
        items[item] = text_member(body, field);
    }
    for (std::string* text : {&items["prefix"], &items["endpoint"]}) {
        while (text->ends_with('/')) {
            text->pop_back();
        }
    }
    if (const std::string problem = store_problem(items); !problem.empty()) {
        return text_response(400, problem);
    }
    // Downloads can cost money, so a store from an earlier release gets no restore tests unasked.
    const auto old = output_store(context);
    if (old && (old->kind == protocol::kStoreOfNodes || old->tests_restores)) {
        items["tests_restores"] = "true";
    }
    const OutputStoreConfig current = old.value_or(OutputStoreConfig{});
    // Another spelling of the current prefix means the place where the objects are now.
    const std::string normal = normalized_store_prefix(items["prefix"]);
    const bool is_current =
        current.kind == "s3" && normalized_store_prefix(current.prefix) == normal;
    OutputStoreConfig wanted = output_store_of(items);
    wanted.prefix = is_current ? current.prefix : wanted.prefix;
    items["prefix"] = is_current ? current.prefix : normal;
    const bool may_fail = current.kind == protocol::kStoreOfNodes || bool_member(body, "Force");
    const auto save =
        [items, may_fail](const Context& c, const std::optional<StoreTest>& test) -> Outcome {
        if (test && !test->problem.empty() && !may_fail) {
            return fail(
                ErrorCode::InvalidArgument,
                "the new settings do not work, so the current store stays in use: the leader {}. "
                "To save them anyway, as for a store that is down, add -force",
                test->problem
            );
        }
        StringMap saved = items;
        saved["prefix"] = test && test->prefix ? *test->prefix : saved["prefix"];
        return write_store(std::move(saved), store_test_json(test), c);
    };
    if (wanted.kind == "volume" && wanted.volume != current.volume) {
        if (!bool_member(body, "Force")) {
            NL_TRY_VOID(check_new_store(wanted.volume, context));
        }
        return save(context, test_directory(wanted.volume, context));
    }
    return test_bucket(wanted, true, context, save);
}

Outcome get_store(const Request&, const PathValues&, const Context& context) {
    NL_TRY(const auto& store, output_store(context));
    return json_response(wire::write_json(Value(ValueMap{
        {"Kind", store.kind},
        {"Volume", store.volume},
        {"Endpoint", store.endpoint},
        {"Bucket", store.bucket},
        {"Region", store.region},
        {"Prefix", store.prefix},
        {"AccessKeyID", store.access_key_id},
        {"Addressing", store.addressing},
    })));
}

Outcome test_store(const Request&, const PathValues&, const Context& context) {
    NL_TRY(const OutputStoreConfig store, output_store(context));
    return test_bucket(store, false, context, [](const Context&, const auto& test) -> Outcome {
        return json_response(store_test_json(test));
    });
}

constexpr Route kOutputRoutes[] = {
    {{kGet, "/v1/job/{id*}/outputs", Where::Server, "ns:read-fs", "version all file location object"
     },
     "List a run's output files, or download one.",
     list_outputs_of_job},
    {{kGet, "/v1/job/{id*}/output/{path*}", Where::Server, "ns:read-fs", "version"},
     "Download an output file.",
     read_output},
    {{kPut, "/v1/client/allocation/{alloc}/keep", Where::Server, "alloc:alloc-lifecycle", ""},
     "Retry failed output uploads.",
     retry_output_upload},
    {{kPut, "/v1/node/{node}/outputs", Where::Server, "own-node", ""},
     "Authorize a node's request to the output store.",
     authorize_output_access},
    {{kPut, "/v1/node/{node}/outputs/keep", Where::Leader, "own-node", ""},
     "Record that a node will store a run's outputs.",
     put_output_node},
    {{kGet, "/v1/operator/store", Where::Server, "operator:read", ""},
     "Read the output store configuration, without its secret.",
     get_store},
    {{kPut, "/v1/operator/store", Where::Leader, "operator:write", ""},
     "Test and save the configuration of the output store.",
     put_store},
    {{kPut, "/v1/operator/store/test", Where::Leader, "operator:write", ""},
     "Test the S3 store that is in use.",
     test_store},
};

}  // namespace

std::span<const Route> output_routes() {
    return kOutputRoutes;
}

}  // namespace nl::api
