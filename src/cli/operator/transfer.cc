#include "cli/operator/transfer.h"

#include "base/error.h"
#include "cli/var/var.h"

#include <algorithm>
#include <array>

namespace nl::cli {

namespace {

/// Returns true for fields that the server generates.
bool is_server_generated(std::string_view key) {
    constexpr std::array<std::string_view, 8> kOwn{
        "CreateIndex", "ModifyIndex", "CreateTime", "ModifyTime", "Hash", "ID", "RulesJSON", "Lock"
    };
    return std::ranges::find(kOwn, key) != kOwn.end();
}

bool is_unset(const Value& value) {
    const auto* text = value.as_string();
    const auto* list = value.as_list();
    const auto* map = value.as_map();
    const auto* number = value.as_int();
    const auto* yes = value.as_bool();
    return value.is_null() || (text != nullptr && text->empty()) ||
           (list != nullptr && list->empty()) || (number != nullptr && *number == 0) ||
           (yes != nullptr && !*yes) ||
           (map != nullptr && std::ranges::all_of(*map, [](const auto& item) {
                return is_server_generated(item.first) || is_unset(item.second);
            }));
}

/// Compares the user-defined fields. A missing field equals an empty one, because server versions
/// differ in what they omit.
bool has_same_user_fields(const Value& a, const Value& b) {
    if (is_unset(a) || is_unset(b)) {
        return is_unset(a) && is_unset(b);
    }
    if (a.as_list() != nullptr && b.as_list() != nullptr) {
        return std::ranges::equal(*a.as_list(), *b.as_list(), has_same_user_fields);
    }
    if (a.as_map() == nullptr || b.as_map() == nullptr) {
        return a == b;
    }
    const auto covers = [](const Value::Map& one, const Value::Map& other) {
        return std::ranges::all_of(one, [&](const auto& item) {
            const auto there = other.find(item.first);
            return is_server_generated(item.first) ||
                   has_same_user_fields(
                       item.second, there == other.end() ? Value() : there->second
                   );
        });
    };
    return covers(*a.as_map(), *b.as_map()) && covers(*b.as_map(), *a.as_map());
}

/// A feature that is disabled or missing from the edition has no objects.
bool is_absent_feature(const Error& error) {
    return error.code == ErrorCode::NotFound || error.code == ErrorCode::Unimplemented ||
           error.reason == ErrorReason::AclDisabled;
}

Result<Value::List> list_of(Api& api, const std::string& path, Query query = {}) {
    Value::List all;
    std::string next;
    do {
        Query page = query;
        if (!next.empty()) {
            page.emplace_back("next_token", next);
        }
        auto response = api.get(path, page);
        if (!response) {
            return is_absent_feature(response.error())
                       ? Result<Value::List>(Value::List())
                       : std::unexpected(std::move(response.error()));
        }
        next = api.next_token();
        std::ranges::copy(Doc(*response).list(), std::back_inserter(all));
    } while (!next.empty());
    return all;
}

/// Returns the target's current object, or null if it does not exist.
Result<Value> read_target_object(Api& api, const std::string& path, Query query = {}) {
    auto response = api.get(path, std::move(query));
    if (!response && response.error().code == ErrorCode::NotFound) {
        return Value();
    }
    return response;
}

/// Chooses the action by comparing with the target's object. Chooses Leave if the target lacks the
/// feature.
void compare(const Transfer& transfer, TransferItem& transfer_item, const Result<Value>& present) {
    if (!present && is_absent_feature(present.error())) {
        transfer_item.step = TransferItem::Step::Leave;
        transfer_item.why = transfer_item.kind == "quota"
                                ? "the target cluster does not support quotas (Nomad requires the "
                                  "Enterprise edition)"
                                : "ACLs are disabled in the target cluster";
        return;
    }
    if (!present) {
        transfer_item.step = TransferItem::Step::Rejected;
        transfer_item.why = present.error().message;
        return;
    }
    if (present->is_null()) {
        return;
    }
    const Doc there(*present);
    transfer_item.replaces = there["ModifyIndex"].integer();
    transfer_item.target_id = there["ID"].text();
    transfer_item.step = has_same_user_fields(transfer_item.body, *present)
                             ? TransferItem::Step::Same
                         : transfer.overwrite ? TransferItem::Step::Replace
                                              : TransferItem::Step::Keep;
}

Result<void> written(const Result<Value>& response) {
    if (!response) {
        return std::unexpected(response.error());
    }
    return {};
}

bool is_planned(
    const std::vector<TransferItem>& transfer_items,
    std::string_view kind,
    std::string_view name,
    TransferItem::Step step
) {
    return std::ranges::any_of(transfer_items, [&](const TransferItem& transfer_item) {
        return transfer_item.kind == kind && transfer_item.name == name &&
               transfer_item.step == step;
    });
}

/// API paths for quotas, namespaces and node pools, whose list responses contain complete objects.
struct NamedKind {
    std::string_view kind;
    std::string list;
    std::string one;
    std::string write;
};

Result<void> read_named(
    const Transfer& transfer, const NamedKind& kind, std::vector<TransferItem>& out
) {
    NL_TRY(const Value::List all, list_of(transfer.from, kind.list));
    for (const Value& object : all) {
        TransferItem transfer_item{
            .kind = std::string(kind.kind), .name = Doc(object)["Name"].text(), .body = object
        };
        if (kind.kind == "node-pool" &&
            (transfer_item.name == "all" || transfer_item.name == "default")) {
            continue;
        }
        // The namespace can still be created without its quota.
        if (is_planned(out, "quota", Doc(object)["Quota"].text(), TransferItem::Step::Leave)) {
            transfer_item.body.as_map()->erase("Quota");
        }
        compare(
            transfer,
            transfer_item,
            read_target_object(transfer.to, kind.one + "/" + percent_encode(transfer_item.name))
        );
        out.push_back(std::move(transfer_item));
    }
    return {};
}

Result<void> read_policies(const Transfer& transfer, std::vector<TransferItem>& out) {
    NL_TRY(const Value::List all, list_of(transfer.from, api_path({"acl", "policies"})));
    for (const Value& stub : all) {
        const std::string name = Doc(stub)["Name"].text();
        const std::string path = api_path({"acl", "policy", name});
        NL_TRY(Value whole, transfer.from.get(path));
        TransferItem transfer_item{.kind = "policy", .name = name, .body = std::move(whole)};
        compare(transfer, transfer_item, read_target_object(transfer.to, path));
        out.push_back(std::move(transfer_item));
    }
    return {};
}

Result<void> read_roles(const Transfer& transfer, std::vector<TransferItem>& out) {
    NL_TRY(const Value::List all, list_of(transfer.from, api_path({"acl", "roles"})));
    for (const Value& stub : all) {
        const std::string name = Doc(stub)["Name"].text();
        NL_TRY(Value whole, transfer.from.get(api_path({"acl", "role", Doc(stub)["ID"].text()})));
        TransferItem transfer_item{.kind = "role", .name = name, .body = std::move(whole)};
        compare(
            transfer,
            transfer_item,
            read_target_object(transfer.to, api_path({"acl", "role", "name", name}))
        );
        out.push_back(std::move(transfer_item));
    }
    return {};
}

Result<void> read_variables(const Transfer& transfer, std::vector<TransferItem>& out) {
    NL_TRY(const Value::List all, list_of(transfer.from, api_path({"vars"}), {{"namespace", "*"}}));
    for (const Value& stub : all) {
        const std::string ns = Doc(stub)["Namespace"].text();
        const std::string path = Doc(stub)["Path"].text();
        const Query where{{"namespace", ns}};
        NL_TRY(Value whole, transfer.from.get(variable_path(path), where));
        TransferItem transfer_item{
            .kind = "variable",
            .name = fmt::format("{}/{}", ns, path),
            .namespace_ = ns,
            .body = std::move(whole)
        };
        compare(
            transfer, transfer_item, read_target_object(transfer.to, variable_path(path), where)
        );
        out.push_back(std::move(transfer_item));
    }
    return {};
}

/// Returns why a job is not copied; empty if it is copied.
std::string job_skip_reason(Doc job, bool named) {
    if (job["Stop"].flag()) {
        return named ? "" : "the job is stopped; name it with -only to copy and start it";
    }
    const std::string type = job["Type"].text();
    const bool runs_once = (type == "batch" || type == "sysbatch") && job["Periodic"].is_null() &&
                           job["ParameterizedJob"].is_null();
    return runs_once && job["Status"].text() == "dead"
               ? "the job has finished, and copying it would run it again"
               : "";
}

/// The target compares the jobs, because only it knows its defaults for omitted fields.
void compare_job(const Transfer& transfer, TransferItem& transfer_item, const std::string& id) {
    const Query where{{"namespace", transfer_item.namespace_}};
    const Value& job = Doc(transfer_item.body)["Job"].value();
    const auto refuse = [&](std::string why) {
        transfer_item.step = TransferItem::Step::Rejected;
        transfer_item.why = std::move(why);
    };
    const auto present = read_target_object(transfer.to, api_path({"job", id}), where);
    if (!present) {
        return refuse(present.error().message);
    }
    if (present->is_null()) {
        const auto valid =
            transfer.to.put(api_path({"validate", "job"}), where, Value::Map{{"Job", job}});
        if (valid && !Doc(*valid)["Error"].text().empty()) {
            refuse(Doc(*valid)["Error"].text());
        }
        return;
    }
    transfer_item.replaces = Doc(*present)["JobModifyIndex"].integer();
    const auto plan = transfer.to.put(
        api_path({"job", id, "plan"}), where, Value::Map{{"Job", job}, {"Diff", true}}
    );
    if (!plan) {
        return refuse(plan.error().message);
    }
    transfer_item.step = Doc(*plan)["Diff"]["Type"].text() == "None" ? TransferItem::Step::Same
                         : transfer.overwrite                        ? TransferItem::Step::Replace
                                                                     : TransferItem::Step::Keep;
}

Result<void> read_jobs(const Transfer& transfer, std::vector<TransferItem>& out) {
    NL_TRY(const Value::List all, list_of(transfer.from, api_path({"jobs"}), {{"namespace", "*"}}));
    for (const Value& stub : all) {
        if (!Doc(stub)["ParentID"].text().empty()) {
            continue;  // The target launches its own child jobs.
        }
        const std::string id = Doc(stub)["ID"].text();
        const std::string ns = Doc(stub)["Namespace"].text_or("default");
        const Query where{{"namespace", ns}};
        NL_TRY(Value job, transfer.from.get(api_path({"job", id}), where));
        TransferItem transfer_item{
            .kind = "job", .name = fmt::format("{}/{}", ns, id), .namespace_ = ns, .body = Value()
        };
        const bool named = std::ranges::count(transfer.only, "job/" + transfer_item.name) > 0;
        transfer_item.why = job_skip_reason(job, named);
        if (!transfer_item.why.empty()) {
            transfer_item.step = TransferItem::Step::Leave;
            out.push_back(std::move(transfer_item));
            continue;
        }
        const bool stopped = Doc(job)["Stop"].flag();
        const std::int64_t version = Doc(job)["Version"].integer();
        // The target assigns its own region and versions.
        for (const char* key : {"Region", "VersionTag", "Stop"}) {
            job.as_map()->erase(key);
        }
        Value::Map body{{"Job", std::move(job)}};
        const auto source_of = [&](std::int64_t number) {
            return transfer.from.get(
                api_path({"job", id, "submission"}),
                {{"namespace", ns}, {"version", fmt::format("{}", number)}}
            );
        };
        auto source = source_of(version);
        if (stopped && (!source || source->is_null())) {
            // Stopping the job created a version without a source.
            source = source_of(version - 1);
        }
        if (source && !source->is_null()) {
            body.emplace("Submission", *source);
        }
        transfer_item.body = std::move(body);
        // The target cannot validate a job in a namespace that does not exist yet.
        if (!is_planned(out, "namespace", ns, TransferItem::Step::Create)) {
            compare_job(transfer, transfer_item, id);
        }
        out.push_back(std::move(transfer_item));
    }
    return {};
}

const std::array<NamedKind, 3>& named_kinds() {
    static const std::array<NamedKind, 3> kinds{{
        {.kind = "quota", .list = "/v1/quotas", .one = "/v1/quota", .write = "/v1/quota"},
        {.kind = "namespace",
         .list = "/v1/namespaces",
         .one = "/v1/namespace",
         .write = "/v1/namespace"},
        {.kind = "node-pool",
         .list = "/v1/node/pools",
         .one = "/v1/node/pool",
         .write = "/v1/node/pools"},
    }};
    return kinds;
}

}  // namespace

Result<std::vector<TransferItem>> read_transfer_items(const Transfer& transfer) {
    std::vector<TransferItem> out;
    for (const NamedKind& kind : named_kinds()) {
        NL_TRY_VOID(read_named(transfer, kind, out));
    }
    NL_TRY_VOID(read_policies(transfer, out));
    NL_TRY_VOID(read_roles(transfer, out));
    NL_TRY_VOID(read_variables(transfer, out));
    NL_TRY_VOID(read_jobs(transfer, out));
    return out;
}

Result<void> write_transfer_item(Api& to, TransferItem& transfer_item) {
    const Query where{{"namespace", transfer_item.namespace_}};
    for (const NamedKind& kind : named_kinds()) {
        if (kind.kind == transfer_item.kind) {
            return written(to.put(kind.write, {}, transfer_item.body));
        }
    }
    if (transfer_item.kind == "policy") {
        return written(
            to.put(api_path({"acl", "policy", transfer_item.name}), {}, transfer_item.body)
        );
    }
    if (transfer_item.kind == "role") {
        // Role IDs are specific to a cluster.
        transfer_item.body.as_map()->insert_or_assign("ID", transfer_item.target_id);
        return written(
            transfer_item.target_id.empty()
                ? to.put(api_path({"acl", "role"}), {}, transfer_item.body)
                : to.put(api_path({"acl", "role", transfer_item.target_id}), {}, transfer_item.body)
        );
    }
    if (transfer_item.kind == "variable") {
        Query query = where;
        query.emplace_back("cas", fmt::format("{}", transfer_item.replaces));
        return written(
            to.put(variable_path(Doc(transfer_item.body)["Path"].text()), query, transfer_item.body)
        );
    }
    Value::Map& request = *transfer_item.body.as_map();
    request.insert_or_assign("EnforceIndex", true);
    request.insert_or_assign("JobModifyIndex", transfer_item.replaces);
    return written(to.put(api_path({"jobs"}), where, transfer_item.body));
}

}  // namespace nl::cli
