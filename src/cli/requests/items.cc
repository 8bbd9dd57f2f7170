#include "cli/requests/items.h"

#include "base/bytes.h"
#include "base/strings.h"
#include "cli/requests/decode.h"
#include "model/runs/stored_inputs.h"
#include "wire/json.h"

#include <optional>
#include <ranges>

namespace nl::cli {
namespace {

Value::Map& only_group_of(Value& job) {
    return *job.as_map()->at("TaskGroups").as_list()->front().as_map();
}

const Value& each_of_job(Doc job) {
    return job["TaskGroups"].at(0)["Each"].value();
}

}  // namespace

Result<void> visit_item_pages(
    Api& api,
    const std::string& job,
    const Query& query,
    const std::function<void(model::JobItems)>& use
) {
    std::optional<std::uint64_t> version;
    for (std::int64_t from = 0; !version || from > 0;) {
        Query paged = query;
        if (from > 0) {
            paged.emplace_back("from", std::to_string(from));
        }
        NL_TRY(
            auto page,
            decode_response<model::JobItems>(api.get({"job", job, "items"}, std::move(paged)))
        );
        if (version.value_or(page.job_version) != page.job_version) {
            return failure("job {} has started another run while its items were being read", job);
        }
        version = page.job_version;
        from = page.next > from ? page.next : 0;
        use(std::move(page));
    }
    return {};
}

Result<model::JobItems> read_items(Api& api, const std::string& job, const Query& query) {
    std::optional<model::JobItems> out;
    NL_TRY_VOID(visit_item_pages(api, job, query, [&](model::JobItems page) {
        if (out) {
            out->items.append_range(page.items | std::views::as_rvalue);
        } else {
            out = std::move(page);
        }
    }));
    return std::move(out).value_or(model::JobItems{});
}

Result<Value> with_listed_inputs(Api& api, Value job) {
    if (model::stored_inputs_id(each_of_job(job)).empty()) {
        return job;
    }
    const std::string id = Doc(job)["ID"].text();
    NL_TRY(
        const auto stored,
        decode_response<model::StoredInputs>(
            api.get({"job", id, "inputs"}, {{"namespace", Doc(job)["Namespace"].text()}})
        )
    );
    if (model::each_of(stored) != each_of_job(job)) {
        return failure("job {} has got other inputs while they were being read", id);
    }
    const model::Inputs inputs(stored);
    Value::List list;
    list.reserve(inputs.size());
    for (std::size_t index = 0; index < inputs.size(); ++index) {
        list.push_back(inputs.at(index));
    }
    only_group_of(job)["Each"] = std::move(list);
    return job;
}

Result<void> move_large_inputs(Value& job, Value::Map& registration) {
    const Value::List& inputs = Doc(each_of_job(job)).list();
    if (inputs.size() <= model::kListedInputsMax) {
        return {};
    }
    const model::StoredInputs stored = model::pack_inputs(inputs);
    NL_TRY_VOID(model::check_stored_inputs(stored));
    only_group_of(job)["Each"] = model::each_of(stored);
    only_group_of(job)["Count"] = stored.count;
    registration["Inputs"] = wire::to_value(stored);
    return {};
}

Result<std::map<std::string, std::string>> read_job_logs(
    Api& api, const std::string& job, const Query& query
) {
    std::map<std::string, std::string> out;
    std::string rest;
    NL_TRY_VOID(api.stream({"job", job, "logs"}, query, [&](std::string_view bytes) {
        rest += bytes;
        const std::size_t end = rest.rfind('\n') + 1;
        for (const std::string_view line :
             strings::split(std::string_view(rest).substr(0, end), "\n")) {
            const Value frame = line.empty() ? Value() : parse_json(line).value_or(Value());
            out[Doc(frame)["AllocID"].text()] +=
                base64_decode(Doc(frame)["Data"].text()).value_or("");
        }
        rest.erase(0, end);
        return true;
    }));
    return out;
}

}  // namespace nl::cli
