// Routes of quotas: what the allocations of namespaces may take together. Nomad has them in its
// Enterprise edition; the paths, objects and access rules are those of its documentation.
#include "state/queries/quotas.h"

#include "api/access/acl.h"
#include "api/access/checked_write.h"
#include "api/handling/body.h"
#include "api/handling/named.h"
#include "api/handling/reading.h"
#include "api/handling/writing.h"
#include "api/route_list.h"
#include "base/bytes.h"
#include "base/check.h"
#include "sched/feasible/quota_use.h"
#include "state/commands/quota.h"
#include "state/features.h"
#include "state/queries/quota_storage.h"
#include "wire/json.h"

#include <set>

namespace nl::api {
namespace {

/// The use of a limit in the limit's own form: each number that it names, taken from the lines that
/// sched::QuotaUse made of it, in the same order.
class UsedAmounts {
public:
    UsedAmounts(const Context& context, const model::QuotaSpec& quota)
        : use_(context.state, quota, context.agent->region) {}

    template <class Amounts>
    void fill(const Amounts& limit, Amounts& used) {
        using What = sched::QuotaLine::What;
        take(What::Cpu, limit.cpu, used.cpu);
        take(What::Cores, limit.cores, used.cores);
        take(What::Memory, limit.memory_mb, used.memory_mb);
        take(What::MemoryMax, limit.memory_max_mb, used.memory_max_mb);
        take(What::Secrets, limit.secrets_mb, used.secrets_mb);
        for (const model::RequestedDevice& device : limit.devices) {
            // Shares count up to the next whole one.
            const std::int64_t whole = model::kWholeDevicePercent;
            const std::int64_t percent = use_.used()[next_++];
            used.devices.push_back(
                {.name = device.name,
                 .count = (percent + whole - 1) / whole,
                 .constraints = device.constraints}
            );
        }
    }

private:
    void take(
        sched::QuotaLine::What what,
        const std::optional<std::int64_t>& limit,
        std::optional<std::int64_t>& used
    ) {
        if (limit && *limit != 0) {
            NL_ASSERT(use_.lines()[next_].what == what);
            const std::int64_t unit =
                what == sched::QuotaLine::What::Cores ? model::kMillicoresPerCore : 1;
            used = (use_.used()[next_++] + unit - 1) / unit;
        }
    }

    sched::QuotaUse use_;
    std::size_t next_{0};
};

/// What the quota's namespaces hold now, as limits of the same shape with the use in place of the
/// most that is allowed. Only this region's: others know theirs.
model::QuotaUsage usage_of(const Context& context, const model::QuotaSpec& quota) {
    constexpr std::int64_t kMib = 1 << 20;
    model::QuotaUsage usage;
    usage.name = quota.name;
    usage.create_index = quota.create_index;
    usage.modify_index = quota.modify_index;
    const state::HeldResources held = state::held_under_quota(context.state, quota.name);
    const state::HeldStorage storage = state::held_storage(context.state.tables(), quota.name);
    UsedAmounts amounts(context, quota);
    for (const model::QuotaLimit& limit : quota.limits) {
        const bool here = limit.region.empty() || limit.region == context.agent->region;
        if (!here || !limit.region_limit) {
            continue;
        }
        model::QuotaLimit used;
        used.region = limit.region;
        used.hash = limit.hash;
        model::QuotaResources& r = used.region_limit.ensure();
        // Told whether they are limited or not.
        r.cpu = held.sum.cpu;
        r.cores = held.cores_rounded_up();
        r.memory_mb = held.sum.memory_mb;
        r.memory_max_mb = held.sum.memory_max_mb;
        amounts.fill(*limit.region_limit, r);
        for (const model::NodePoolLimit& pool : limit.region_limit->node_pools) {
            model::NodePoolLimit& in_pool = r.node_pools.emplace_back();
            in_pool.node_pool = pool.node_pool;
            amounts.fill(pool, in_pool);
        }
        // A begun MiB counts.
        r.storage = model::QuotaStorageResources{
            .variables_mb = (storage.variables + kMib - 1) / kMib,
            .host_volumes_mb = (storage.host_volumes + kMib - 1) / kMib
        };
        used.variables_limit = r.storage->variables_mb;
        usage.used.insert_or_assign(base64_encode(limit.hash.bytes), std::move(used));
    }
    return usage;
}

/// What is wrong with the numbers of a region or of one of its pools.
template <class Amounts>
void check_amounts(const Amounts& r, std::vector<std::string>& out) {
    for (const auto& device : r.devices) {
        if (device.name.empty()) {
            out.emplace_back("a device limit requires a device name");
        }
        if (!device.affinities.empty()) {
            out.emplace_back("device limits cannot have affinities");
        }
    }
    // Better refused than believed in.
    if (r.numa) {
        out.emplace_back("quotas cannot limit numa; limit cores instead");
    }
}

std::vector<std::string> mistakes_of(const model::QuotaSpec& quota) {
    std::vector<std::string> out;
    if (!is_name(quota.name)) {
        out.push_back(
            fmt::format("invalid name \"{}\". Must match regex ^[a-zA-Z0-9-]{{1,128}}$", quota.name)
        );
    }
    if (quota.description.size() > kDescriptionCharsMax) {
        out.push_back(fmt::format("description longer than {}", kDescriptionCharsMax));
    }
    if (quota.limits.empty()) {
        out.emplace_back("must provide at least one quota limit");
    }
    std::set<std::string_view> regions;
    for (const model::QuotaLimit& limit : quota.limits) {
        if (limit.region.empty()) {
            out.emplace_back("limit must provide a region");
        } else if (!regions.insert(limit.region).second) {
            out.push_back(fmt::format("region \"{}\" has more than one limit", limit.region));
        }
        if (!limit.region_limit) {
            out.emplace_back("limit must provide a region limit");
            continue;
        }
        const model::QuotaResources& r = *limit.region_limit;
        check_amounts(r, out);
        std::set<std::string_view> pools;
        for (const model::NodePoolLimit& pool : r.node_pools) {
            if (pool.node_pool.empty() || pool.node_pool == "all") {
                out.emplace_back("a node pool limit requires the name of a single pool");
            } else if (!pools.insert(pool.node_pool).second) {
                out.push_back(
                    fmt::format("node pool \"{}\" has more than one limit", pool.node_pool)
                );
            }
            if (pool.storage && pool.storage->variables_mb != 0) {
                out.emplace_back("variables belong to no node pool: limit them for the region");
            }
            check_amounts(pool, out);
        }
    }
    return out;
}

Result<Look> list_quotas(const Context& c, const Query& query) {
    std::vector<const model::QuotaSpec*> rows;
    for (const auto& row : state::quotas(c.state, query.options.prefix)) {
        rows.push_back(&row);
    }
    return of_table(
        list_named(rows, query.options, [](const auto& row) { return row.name; }),
        c,
        TableId::Namespaces
    );
}

Outcome list_usages(const Request& request, const PathValues&, const Context& context) {
    return read(request, context, [](const Context& c, const ReadOptions& options) -> Result<Look> {
        std::vector<const model::QuotaSpec*> rows;
        for (const auto& row : state::quotas(c.state, options.prefix)) {
            rows.push_back(&row);
        }
        const auto shown = [&](const model::QuotaSpec& row) { return usage_of(c, row); };
        NL_TRY(
            Look look,
            list_named(
                rows, options, [](const auto& row) { return row.name; }, shown, shown
            )
        );
        look.index = c.state.table_index({TableId::Namespaces, TableId::Allocs});
        look.keys = {state::watch_table(TableId::Namespaces), state::watch_table(TableId::Allocs)};
        return look;
    });
}

Result<Look> get_quota(const Context& c, const Query& query) {
    return named_look(c, TableId::Namespaces, "Quota not found", state::quota(c.state, query.id));
}

Outcome get_usage(const Request& request, const PathValues& path, const Context& context) {
    return read(
        request,
        context,
        [name = path[0]](const Context& c, const ReadOptions&) -> Result<Look> {
            const model::QuotaSpec* quota = state::quota(c.state, name);
            if (quota == nullptr) {
                return missing(c, TableId::Namespaces, "Quota not found");
            }
            return Look{
                json_response(wire::to_json(usage_of(c, *quota))),
                c.state.table_index({TableId::Namespaces, TableId::Allocs}),
                {state::watch_table(TableId::Namespaces), state::watch_table(TableId::Allocs)},
                {}
            };
        }
    );
}

Outcome put_quota(const Request& request, const PathValues& path, const Context& context) {
    NL_TRY(const auto& body, body_object(request));
    NL_TRY(auto row, wire::from_value<model::QuotaSpec>(body));
    if (!path.values.empty() && row.name.empty()) {
        row.name = path[0];
    }
    if (!path.values.empty() && row.name != path[0]) {
        return text_response(400, "Quota name does not match request path");
    }
    if (const auto mistakes = mistakes_of(row); !mistakes.empty()) {
        return text_response(
            400, fmt::format("Invalid quota \"{}\": {}", row.name, problems_text(mistakes))
        );
    }
    for (model::QuotaLimit& limit : row.limits) {
        limit.hash = {};
        limit.hash = content_hash({encode(limit)});
    }
    const model::QuotaSpec* old = state::quota(context.state, row.name);
    return propose_checked(
        "quota",
        state::commands::QuotaUpsert{{std::move(row)}},
        old,
        request,
        context,
        answer_index,
        state::has_checked_quota_writes(context.state)
    );
}

Outcome remove_quota(const Request&, const PathValues& path, const Context& context) {
    state::commands::QuotaDelete command{{path[0]}};
    return propose(command, context, answer_index);
}

constexpr Route kQuotaRoutes[] = {
    {{kGet, "/v1/quotas", Where::Server, "quota:read", ""}, "List quotas.", reads<list_quotas>},
    {{kGet, "/v1/quota-usages", Where::Server, "quota:read", ""}, "List the usage of all quotas.", list_usages
    },
    {{kGet, "/v1/quota/usage/{name}", Where::Server, "quota:read", ""}, "Read a quota's usage.", get_usage
    },
    {{kPut, "/v1/quota", Where::Leader, "quota:write", "cas"},
     "Write a quota.",
     put_quota,
     {.global = Global::Always}},
    {{kGet, "/v1/quota/{name}", Where::Server, "quota:read", ""}, "Read a quota.", reads<get_quota>},
    {{kPut, "/v1/quota/{name}", Where::Leader, "quota:write", "cas"},
     "Write a quota.",
     put_quota,
     {.global = Global::Always}},
    {{kDelete, "/v1/quota/{name}", Where::Leader, "quota:write", ""},
     "Delete a quota.",
     remove_quota,
     {.global = Global::Always}},
};

}  // namespace

std::span<const Route> quota_routes() {
    return kQuotaRoutes;
}

}  // namespace nl::api
