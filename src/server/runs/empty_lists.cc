#include "server/runs/empty_lists.h"

#include "model/runs/step_names.h"
#include "wire/json.h"

#include <fmt/format.h>

#include <string_view>

namespace nl::server {
namespace {

constexpr std::string_view kLetters =
    "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_";

}  // namespace

bool has_no_copies(const model::TaskGroup& group, model::StepState state, std::int64_t count) {
    return state == model::StepState::Succeeded
               ? count == 0
               : state == model::StepState::Skipped && (!group.each.is_null() || group.count != 1);
}

void add_empty_lists(
    ValueMap& values, const std::vector<std::string>& steps, const model::TaskGroup& group
) {
    const std::string text = steps.empty() ? "" : wire::to_json(group);
    for (const std::string& step : steps) {
        const std::string reference = fmt::format("from.{}.", step);
        const std::string variable =
            fmt::format("{}{}_", model::kFromVariable, model::variable_name(step));
        for (const std::string& before : {reference, variable}) {
            for (std::size_t at = text.find(before); at != std::string::npos;
                 at = text.find(before, at)) {
                at += before.size();
                const std::size_t end = text.find_first_not_of(kLetters, at);
                Value& own = values.try_emplace(step, ValueMap()).first->second;
                own.as_map()->try_emplace(text.substr(at, end - at), Value::List());
            }
        }
    }
}

}  // namespace nl::server
