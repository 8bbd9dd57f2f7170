#include "api/handling/listing.h"

#include "api/handling/access.h"
#include "api/handling/shown_alloc.h"
#include "api/handling/task_messages.h"
#include "api/handling/sorted_list.h"
#include "api/status.h"
#include "api/handling/visible_verdicts.h"
#include "expr/filter_fields.h"
#include "model/allocation/allocation.h"

#include <algorithm>
#include <charconv>
#include <map>
#include <optional>
#include <utility>

namespace nl::api {

Result<RowFilter> RowFilter::parse(const std::string& text) {
    RowFilter out;
    NL_TRY(out.filter_, expr::Filter::parse(text));
    out.fields_ = expr::filter_fields(text);
    return out;
}

Result<bool> RowFilter::matches(const std::function<Value(wire::ValueOptions)>& whole) const {
    if (matches_all()) {
        return true;
    }
    const Value row = whole({.only_fields = &fields_});
    for (const std::string& field : fields_) {
        if (!row.as_map()->contains(field)) {
            return fail(
                ErrorCode::InvalidArgument,
                "error finding value in datum: /{0} at part 0: couldn't find key: struct field "
                "with "
                "name \"{0}\"",
                field
            );
        }
    }
    return filter_.matches(row);
}

Result<bool> RowFilter::takes(const std::function<Value(wire::ValueOptions)>& whole) const {
    Result<bool> taken = matches(whole);
    if (!taken) {
        return fail(taken.error().code, "failed to read result page: {}", taken.error().message);
    }
    return taken;
}

Result<RowFilter> list_filter(const ReadOptions& options) {
    auto filter = RowFilter::parse(options.filter);
    if (!filter) {
        return fail(
            ErrorCode::InvalidArgument,
            "failed to create result paginator: failed to read filter expression: {}",
            filter.error().message
        );
    }
    return filter;
}

Result<Look> page_of(
    const ListItems& items, std::size_t count, const ReadOptions& options, TokenKind kind
) {
    NL_TRY(const RowFilter filter, list_filter(options));
    Page page(options, kind);
    for (std::size_t i = 0; i < count && !page.done(); ++i) {
        NL_TRY(const bool takes, list_takes(filter, [&](auto only) {
                   return items.whole(i, only);
               }));
        if (takes && page.offer(items.token(i))) {
            items.append(page.item(), i);
        }
    }
    Look look;
    look.response = json_response(page.take_json());
    look.next_token = page.take_next_token();
    return look;
}

Result<Look> of_table(Result<Look> look, const Context& c, state::TableId table) {
    if (look) {
        look->index = table == state::TableId::CsiPlugins || table == state::TableId::CsiVolumes
                          ? c.state.table_index(table)
                          : waitable_index(c, table);
        look->keys = {state::watch_table(table)};
    }
    return look;
}

bool visible(const Context& context, std::string_view asked, const policy::Object& object) {
    return (asked == kAllNamespaces || asked == object.namespace_) && may_see(context, object);
}

state::WatchKey watch_list(state::TableId table, std::string_view ns) {
    return ns == kAllNamespaces ? state::watch_table(table) : state::watch_namespace(table, ns);
}

model::JobSummary shown_summary(const model::JobSummary& summary) {
    model::JobSummary shown = summary;
    shown.children.ensure();
    return shown;
}

model::JobListStub job_stub(
    const model::Job& job, const model::JobSummary* summary, bool with_meta
) {
    model::JobListStub stub;
    stub.id = job.id;
    stub.parent_id = job.parent_id;
    stub.name = job.name;
    stub.namespace_ = job.namespace_;
    stub.datacenters = job.datacenters;
    stub.node_pool = job.node_pool;
    stub.multiregion = job.multiregion;
    stub.type = job.type;
    stub.priority = job.priority;
    stub.periodic = job.periodic.has_value();
    stub.parameterized_job = job.parameterized_job.has_value() && !job.dispatched;
    stub.stop = job.stop;
    stub.status = job.status;
    stub.status_description = job.status_description;
    if (summary != nullptr) {
        stub.job_summary = shown_summary(*summary);
    }
    stub.create_index = job.create_index;
    stub.modify_index = job.modify_index;
    stub.job_modify_index = job.job_modify_index;
    stub.submit_time = job.submit_time;
    if (with_meta) {
        stub.meta = job.meta;
    }
    return stub;
}

Result<Look> list_jobs(
    const Context& context,
    const std::vector<const model::Job*>& jobs,
    const ReadOptions& options,
    bool with_meta
) {
    const VerdictFilter filter(options.filter, StatusOf::Job);
    ReadOptions asked = options;
    asked.filter = filter.text;
    VisibleVerdicts verdicts(context);
    const auto whole = [&](const model::Job* job, auto only) {
        Value row = wire::to_value(*job, only);
        if (!filter.names_verdict) {
            return row;
        }
        model::Verdict verdict = verdicts.of_job(*job);
        if (!may_see(context, {policy::ObjectKind::Job, job->namespace_})) {
            // To list jobs is no right to know what happens in them.
            verdict = {.word = verdict.word, .tone = verdict.tone, .problem = verdict.problem};
        }
        return with_verdict(std::move(row), verdict);
    };
    Result<Look> look = list_page(
        jobs,
        asked,
        TokenKind::Text,
        [](const model::Job* job) { return SortToken{0, job->namespace_ + "." + job->id}; },
        whole,
        [&](std::string& out, const model::Job* job) {
            const auto* summary = context.state.job_summary(job->namespace_, job->id);
            wire::append_json(out, job_stub(*job, summary, with_meta));
        }
    );
    if (look) {
        look->good_until = verdicts.until();
    }
    return look;
}

model::NodeListStub node_stub(const model::Node& node, NodeStubOptions options) {
    model::NodeListStub stub;
    stub.address = node.http_addr.substr(0, node.http_addr.rfind(':'));
    stub.id = node.id;
    if (options.os) {
        if (const auto os = node.attributes.find("os.name"); os != node.attributes.end()) {
            stub.attributes.insert(*os);
        }
    }
    stub.datacenter = node.datacenter;
    stub.name = node.name;
    stub.node_pool = node.node_pool;
    stub.node_class = node.node_class;
    if (const auto found = node.attributes.find("nomad.version"); found != node.attributes.end()) {
        stub.version = found->second;
    }
    stub.drain = node.drain_strategy.has_value();
    stub.scheduling_eligibility = node.scheduling_eligibility;
    stub.status = node.status;
    stub.status_description = node.status_description;
    stub.drivers = node.drivers;
    stub.host_volumes = node.host_volumes;
    if (options.resources) {
        stub.node_resources = node.node_resources;
        stub.reserved_resources = node.reserved_resources;
    }
    stub.last_drain = node.last_drain;
    stub.create_index = node.create_index;
    stub.modify_index = node.modify_index;
    return stub;
}

Result<Look> list_nodes(
    std::vector<const model::Node*> nodes, const ReadOptions& options, NodeStubOptions stubs
) {
    sort_by(nodes, false, [](const model::Node* node) { return node->id; });
    const VerdictFilter filter(options.filter, StatusOf::Node);
    ReadOptions asked = options;
    asked.filter = filter.text;
    return list_page(
        nodes,
        asked,
        TokenKind::Text,
        [](const model::Node* node) { return SortToken{0, node->id.str()}; },
        [&](const model::Node* node, auto only) { return filtered_node(*node, filter, only); },
        [&](std::string& out, const model::Node* node) {
            wire::append_json(out, node_stub(*node, stubs));
        }
    );
}

namespace {

using state::AllocView;

constexpr SortColumn<AllocView> kAllocColumns[] = {
    {"modified", [](const AllocView& a) { return a.modify_index().value; }, nullptr, true},
    {"created", [](const AllocView& a) { return a.create_index().value; }, nullptr, true},
    {"job", nullptr, [](const AllocView& a) { return std::string_view(a.job_id()); }, false},
    {"group", nullptr, [](const AllocView& a) { return std::string_view(a.task_group()); }, false},
    {"node", nullptr, [](const AllocView& a) { return std::string_view(a.node_name()); }, false},
    {"status", nullptr, [](const AllocView& a) { return to_string(a.client_status()); }, false},
    {"version", [](const AllocView& a) { return a.job().version; }, nullptr, true},
};

}  // namespace

Result<AllocStubOptions> alloc_stub_options(const Request& request) {
    AllocStubOptions out;
    NL_TRY(out.resources, flag(request, "resources"));
    NL_TRY(out.task_states, flag(request, "task_states", true));
    out.sort = text_param(request, "sort");
    NL_TRY_VOID(sort_column(kAllocColumns, out.sort));
    return out;
}

namespace {

using AllocPlace = std::pair<Index, Uuid>;

AllocPlace place_of(const state::AllocView& alloc, bool by_id) {
    return {by_id ? Index(0) : alloc.create_index(), alloc.id()};
}

/// Where a page begins; nothing for the beginning, or for a token that is none.
std::optional<AllocPlace> start_of_page(const std::string& token, bool by_id) {
    const std::size_t dot = by_id ? std::string::npos : token.find('.');
    AllocPlace out;
    if (!by_id) {
        const char* end = token.data() + std::min(dot, token.size());
        const auto [at, failed] = std::from_chars(token.data(), end, out.first.value);
        if (failed != std::errc() || at != end || dot == std::string::npos) {
            return {};
        }
    }
    const auto id = Uuid::parse(by_id ? token : token.substr(dot + 1));
    if (!id) {
        return {};
    }
    out.second = *id;
    return out;
}

/// Puts allocations into the order of the list. Of a page only what may stand on it is kept: a
/// hundred thousand rows are not sorted to show a hundred.
void sort_page(std::vector<state::AllocView>& allocs, const ReadOptions& options, bool by_id) {
    const auto before = [&](const state::AllocView& a, const state::AllocView& b) {
        return options.reverse ? place_of(b, by_id) < place_of(a, by_id)
                               : place_of(a, by_id) < place_of(b, by_id);
    };
    std::size_t wanted = allocs.size();
    if (options.per_page > 0 && options.filter.empty()) {
        if (const auto start = start_of_page(options.next_token, by_id)) {
            std::erase_if(allocs, [&](const state::AllocView& alloc) {
                const AllocPlace place = place_of(alloc, by_id);
                return options.reverse ? *start < place : place < *start;
            });
        }
        // One more than the page, which the next one begins with.
        wanted = options.per_page < allocs.size() ? options.per_page + 1 : allocs.size();
    }
    if (wanted == allocs.size()) {
        std::sort(allocs.begin(), allocs.end(), before);
        return;
    }
    const auto end = allocs.begin() + static_cast<std::ptrdiff_t>(wanted);
    std::partial_sort(allocs.begin(), end, allocs.end(), before);
    allocs.erase(end, allocs.end());
}

using AllocField = Value (*)(const state::AllocView&);

/// Fields that a row holds as they are: a filter over a hundred thousand allocations must not make
/// a hundred thousand of them.
const std::map<std::string_view, AllocField>& plain_alloc_fields() {
    using View = state::AllocView;
    static const std::map<std::string_view, AllocField> kFields{
        {"ID", [](const View& a) { return Value(a.id().str()); }},
        {"Namespace", [](const View& a) { return Value(a.namespace_()); }},
        {"EvalID", [](const View& a) { return Value(a.eval_id().str()); }},
        {"Name", [](const View& a) { return Value(a.name()); }},
        {"NodeID", [](const View& a) { return Value(a.node_id().str()); }},
        {"NodeName", [](const View& a) { return Value(a.node_name()); }},
        {"JobID", [](const View& a) { return Value(a.job_id()); }},
        {"TaskGroup", [](const View& a) { return Value(a.task_group()); }},
        {"DeploymentID", [](const View& a) { return Value(a.deployment_id().str()); }},
        {"DesiredStatus",
         [](const View& a) { return Value(std::string(to_string(a.desired_status()))); }},
        {"ClientStatus",
         [](const View& a) { return Value(std::string(to_string(a.client_status()))); }},
        {"CreateIndex",
         [](const View& a) { return Value(static_cast<std::int64_t>(a.create_index().value)); }},
        {"ModifyIndex",
         [](const View& a) { return Value(static_cast<std::int64_t>(a.modify_index().value)); }},
        {"CreateTime", [](const View& a) { return Value(a.create_time()); }},
        {"ModifyTime", [](const View& a) { return Value(a.modify_time()); }},
    };
    return kFields;
}

/// What a filter looks at: from the row where the row has it all, else from the whole allocation.
class AllocFields {
public:
    explicit AllocFields(std::string_view filter) {
        for (const std::string& name : expr::filter_fields(filter)) {
            const auto found = plain_alloc_fields().find(name);
            plain_ = plain_ && found != plain_alloc_fields().end();
            if (plain_) {
                fields_.emplace_back(name, found->second);
            }
        }
    }
    Value of(const state::AllocView& alloc, wire::ValueOptions only) const {
        if (!plain_) {
            return wire::to_value(alloc.expand(), only);
        }
        Value::Map out;
        for (const auto& [name, field] : fields_) {
            out.emplace(name, field(alloc));
        }
        return Value(std::move(out));
    }

private:
    std::vector<std::pair<std::string, AllocField>> fields_;
    bool plain_ = true;
};

}  // namespace

namespace {

void append_stub(std::string& out, const AllocView& alloc, const AllocStubOptions& stubs) {
    model::AllocListStub stub = alloc.stub();
    if (!stubs.resources) {
        stub.allocated_resources.reset();
    } else if (!stub.allocated_resources) {
        stub.allocated_resources = alloc.expand().allocated_resources;
    }
    if (stub.allocated_resources) {
        name_all_lifecycles(*stub.allocated_resources);
    }
    if (stubs.task_states) {
        fill_display_messages(stub.task_states);
    } else {
        stub.task_states.clear();
    }
    wire::append_json(out, stub);
}

Result<Look> list_sorted_allocs(
    std::vector<AllocView> allocs, const ReadOptions& options, const AllocStubOptions& stubs
) {
    NL_TRY(const auto* column, sort_column(kAllocColumns, stubs.sort));
    NL_TRY(const RowFilter filter, list_filter(options));
    const AllocFields fields(options.filter);
    if (!options.filter.empty()) {
        std::vector<AllocView> taken;
        for (const AllocView& alloc : allocs) {
            NL_TRY(const bool takes, list_takes(filter, [&](auto only) {
                       return fields.of(alloc, only);
                   }));
            if (takes) {
                taken.push_back(alloc);
            }
        }
        allocs = std::move(taken);
    }
    const std::size_t total = allocs.size();
    NL_TRY(auto page, sorted_page(std::move(allocs), *column, options, [](const AllocView& alloc) {
               return alloc.id();
           }));
    std::string json = "[";
    for (const AllocView& alloc : page.rows) {
        json += json.size() > 1 ? "," : "";
        append_stub(json, alloc, stubs);
    }
    Look look;
    look.response = json_response(json + "]");
    look.response.headers.push_back({"X-Nomad-Total", fmt::format("{}", total)});
    look.next_token = std::move(page.next_token);
    return look;
}

}  // namespace

Result<Look> list_allocs(
    std::vector<state::AllocView> allocs, const ReadOptions& options, const AllocStubOptions& stubs
) {
    if (!stubs.sort.empty()) {
        return list_sorted_allocs(std::move(allocs), options, stubs);
    }
    const bool by_id = !options.prefix.empty();
    sort_page(allocs, options, by_id);
    const AllocFields fields(options.filter);
    return list_page(
        allocs,
        options,
        by_id ? TokenKind::Text : TokenKind::NumberText,
        [by_id](const state::AllocView& alloc) {
            return SortToken{by_id ? 0 : alloc.create_index().value, alloc.id().str()};
        },
        [&](const state::AllocView& alloc, auto only) { return fields.of(alloc, only); },
        [&](std::string& out, const state::AllocView& alloc) { append_stub(out, alloc, stubs); }
    );
}

std::vector<state::AllocView> views(const state::Range<state::AllocRow>& allocs) {
    std::vector<state::AllocView> out;
    for (const state::AllocView alloc : allocs) {
        out.push_back(alloc);
    }
    return out;
}

}  // namespace nl::api
