#include "api/handling/body.h"

#include "base/check.h"
#include "wire/value_json.h"

#include <algorithm>
#include <array>
#include <utility>

namespace nl::api {
namespace {

bool same_ignoring_case(std::string_view a, std::string_view b) {
    if (a.size() != b.size()) {
        return false;
    }
    const auto lower = [](char c) {
        return c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
    };
    for (std::size_t i = 0; i < a.size(); ++i) {
        if (lower(a[i]) != lower(b[i])) {
            return false;
        }
    }
    return true;
}

enum class Form : unsigned char { Flag, Number, Text, List };

/// What members of requests are, whichever route they belong to. A value of another form must not
/// pass for an absent one: `"Deadline": "1h"` is no drain without a deadline.
constexpr std::array<std::pair<std::string_view, Form>, 58> kForms{{
    {"All", Form::Flag},
    {"AllTasks", Form::Flag},
    {"Canonicalize", Form::Flag},
    {"Diff", Form::Flag},
    {"EnforceIndex", Form::Flag},
    {"Error", Form::Flag},
    {"ForceReschedule", Form::Flag},
    {"IgnoreSystemJobs", Form::Flag},
    {"IncludeChildren", Form::Flag},
    {"MarkEligible", Form::Flag},
    {"Pause", Form::Flag},
    {"PolicyOverride", Form::Flag},
    {"PreserveCounts", Form::Flag},
    {"PreserveResources", Form::Flag},
    {"Stable", Form::Flag},
    {"Count", Form::Number},
    {"Deadline", Form::Number},
    {"EnforcePriorVersion", Form::Number},
    {"EvalPriority", Form::Number},
    {"JobModifyIndex", Form::Number},
    {"JobVersion", Form::Number},
    {"num_schedulers", Form::Number},
    {"Priority", Form::Number},
    {"Version", Form::Number},
    {"AuthMethodName", Form::Text},
    {"BootstrapSecret", Form::Text},
    {"ClientNonce", Form::Text},
    {"Code", Form::Text},
    {"Context", Form::Text},
    {"DeploymentID", Form::Text},
    {"Eligibility", Form::Text},
    {"Filter", Form::Text},
    {"IdPrefixTemplate", Form::Text},
    {"Iss", Form::Text},
    {"JobHCL", Form::Text},
    {"JobID", Form::Text},
    {"LoginToken", Form::Text},
    {"Message", Form::Text},
    {"Namespace", Form::Text},
    {"NodeID", Form::Text},
    {"NodeName", Form::Text},
    {"NodePool", Form::Text},
    {"OneTimeSecretID", Form::Text},
    {"Payload", Form::Text},
    {"Prefix", Form::Text},
    {"RedirectURI", Form::Text},
    {"Region", Form::Text},
    {"ScheduleState", Form::Text},
    {"Signal", Form::Text},
    {"Task", Form::Text},
    {"TaskName", Form::Text},
    {"Text", Form::Text},
    {"Variables", Form::Text},
    {"enabled_schedulers", Form::List},
    {"EvalIDs", Form::List},
    {"Groups", Form::List},
    {"HealthyAllocationIDs", Form::List},
    {"UnhealthyAllocationIDs", Form::List},
}};

/// Objects in requests whose members are of the same kinds.
constexpr std::array<std::string_view, 2> kInner{"DrainSpec", "EvalOptions"};

std::string_view words_of(Form form) {
    switch (form) {
        case Form::Flag:
            return "true or false";
        case Form::Number:
            return "a number (of nanoseconds, where it is a time)";
        case Form::Text:
            return "text";
        case Form::List:
            return "a list of texts";
    }
    NL_UNREACHABLE();
}

bool has_form(const Value& value, Form form) {
    switch (form) {
        case Form::Flag:
            return value.as_bool() != nullptr;
        case Form::Number:
            return value.as_int() != nullptr || value.as_double() != nullptr;
        case Form::Text:
            return value.as_string() != nullptr;
        case Form::List:
            return value.as_list() != nullptr &&
                   std::ranges::all_of(*value.as_list(), [](const Value& item) {
                       return item.as_string() != nullptr;
                   });
    }
    NL_UNREACHABLE();
}

Result<void> check_forms(const Value::Map& object) {
    for (const auto& [key, value] : object) {
        if (value.is_null()) {
            continue;
        }
        const auto known = std::ranges::find_if(kForms, [&](const auto& row) {
            return same_ignoring_case(row.first, key);
        });
        if (known != kForms.end() && !has_form(value, known->second)) {
            return fail(
                ErrorCode::InvalidArgument,
                "\"{}\" must be {}",
                known->first,
                words_of(known->second)
            );
        }
        const bool inner = std::ranges::any_of(kInner, [&](std::string_view name) {
            return same_ignoring_case(name, key);
        });
        if (inner && value.as_map() == nullptr) {
            return fail(ErrorCode::InvalidArgument, "\"{}\" must be an object", key);
        }
        if (inner) {
            NL_TRY_VOID(check_forms(*value.as_map()));
        }
    }
    return {};
}

}  // namespace

Result<Value> optional_body(const Request& request) {
    if (request.body.empty()) {
        return Value(Value::Map{});
    }
    NL_TRY(Value value, wire::parse_json(request.body));
    if (value.is_null()) {
        return Value(Value::Map{});
    }
    if (value.as_map() == nullptr) {
        return fail(ErrorCode::InvalidArgument, "the request body must be a JSON object");
    }
    NL_TRY_VOID(check_forms(*value.as_map()));
    return value;
}

Result<Value> body_object(const Request& request) {
    if (request.body.empty()) {
        return fail(ErrorCode::InvalidArgument, "Request body is empty");
    }
    return optional_body(request);
}

const Value* member(const Value& object, std::string_view name) {
    const Value::Map* map = object.as_map();
    if (map == nullptr) {
        return nullptr;
    }
    auto found = map->find(name);
    if (found == map->end()) {
        for (auto it = map->begin(); it != map->end(); ++it) {
            if (same_ignoring_case(it->first, name)) {
                found = it;
                break;
            }
        }
    }
    return found == map->end() || found->second.is_null() ? nullptr : &found->second;
}

std::string text_member(const Value& object, std::string_view name) {
    const Value* value = member(object, name);
    const std::string* text = value != nullptr ? value->as_string() : nullptr;
    return text != nullptr ? *text : "";
}

bool bool_member(const Value& object, std::string_view name, bool otherwise) {
    const Value* value = member(object, name);
    const bool* flag = value != nullptr ? value->as_bool() : nullptr;
    return flag != nullptr ? *flag : otherwise;
}

std::optional<std::int64_t> int_member(const Value& object, std::string_view name) {
    const Value* value = member(object, name);
    if (value == nullptr) {
        return {};
    }
    if (const auto* number = value->as_int()) {
        return *number;
    }
    if (const auto* number = value->as_double()) {
        return static_cast<std::int64_t>(*number);
    }
    return {};
}

StringMap text_map_member(const Value& object, std::string_view name) {
    StringMap out;
    const Value* value = member(object, name);
    if (const auto* map = value != nullptr ? value->as_map() : nullptr) {
        for (const auto& [key, item] : *map) {
            if (const auto* text = item.as_string()) {
                out.emplace(key, *text);
            }
        }
    }
    return out;
}

std::vector<std::string> text_list_member(const Value& object, std::string_view name) {
    std::vector<std::string> out;
    const Value* value = member(object, name);
    if (const auto* list = value != nullptr ? value->as_list() : nullptr) {
        for (const Value& item : *list) {
            if (const auto* text = item.as_string()) {
                out.push_back(*text);
            }
        }
    }
    return out;
}

}  // namespace nl::api
