#include "api/handling/body.h"

#include "api/handling/body_limits.h"
#include "base/check.h"
#include "base/letters.h"
#include "base/nesting.h"
#include "base/saturate.h"
#include "wire/names.h"
#include "wire/value_json.h"

#include <algorithm>
#include <array>
#include <utility>

namespace nl::api {
namespace {

bool same_ignoring_case(std::string_view a, std::string_view b) {
    return std::ranges::equal(a, b, [](char x, char y) { return lower_case(x) == lower_case(y); });
}

/// Whether a key is a field's name, but for its case and the field's underscores.
bool names_field(std::string_view key, std::string_view field) {
    std::size_t at = 0;
    for (const char c : field) {
        if (c != '_' && (at == key.size() || lower_case(key[at++]) != c)) {
            return false;
        }
    }
    return at == key.size();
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
            return "a number (in nanoseconds for times and durations)";
        case Form::Text:
            return "a string";
        case Form::List:
            return "a list of strings";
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

std::optional<std::int64_t> number_in(const Value* value) {
    if (value == nullptr) {
        return {};
    }
    if (const auto* number = value->as_int()) {
        return *number;
    }
    if (const auto* number = value->as_double()) {
        return saturate_to_int64(*number);
    }
    return {};
}

StringMap text_map_in(const Value* value) {
    StringMap out;
    if (const auto* map = value != nullptr ? value->as_map() : nullptr) {
        for (const auto& [key, item] : *map) {
            if (const auto* text = item.as_string()) {
                out.emplace(key, *text);
            }
        }
    }
    return out;
}

std::vector<std::string> text_list_in(const Value* value) {
    std::vector<std::string> out;
    if (const auto* list = value != nullptr ? value->as_list() : nullptr) {
        for (const Value& item : *list) {
            if (const auto* text = item.as_string()) {
                out.push_back(*text);
            }
        }
    }
    return out;
}

}  // namespace

Result<Value> optional_body(const Request& request) {
    if (request.body.empty()) {
        return Value(Value::Map{});
    }
    NL_TRY_VOID(check_body_limits(request.body));
    NL_TRY(Value value, wire::parse_json(request.body));
    if (value.is_null()) {
        return Value(Value::Map{});
    }
    if (value.as_map() == nullptr) {
        return fail(ErrorCode::InvalidArgument, "the request body must be a JSON object");
    }
    NL_TRY_VOID(check_forms(*value.as_map()));
    for (const auto& [key, item] : *value.as_map()) {
        // In a job, the limit applies to each free-form field: take_job checks those.
        if (!same_ignoring_case(key, "Job") && !same_ignoring_case(key, "Jobs")) {
            NL_TRY_VOID(check_nesting(item, key));
        }
    }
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
    return number_in(member(object, name));
}

StringMap text_map_member(const Value& object, std::string_view name) {
    return text_map_in(member(object, name));
}

std::vector<std::string> text_list_member(const Value& object, std::string_view name) {
    return text_list_in(member(object, name));
}

Value* FieldTaker::find(FieldInfo field) {
    if (object_ == nullptr) {
        return nullptr;
    }
    Value* found = nullptr;
    for (auto& [key, value] : *object_) {
        // Of two spellings Nomad's own counts, as for `member`: the audit log and the choice of a
        // region must see the same request as the handler.
        if (names_field(key, field.name) &&
            (found == nullptr || key == wire::json_name("", field.name))) {
            found = &value;
        }
    }
    return found == nullptr || found->is_null() ? nullptr : found;
}

void FieldTaker::operator()(FieldInfo field, bool& out) {
    if (const Value* given = find(field); given != nullptr && given->as_bool() != nullptr) {
        out = *given->as_bool();
    }
}

void FieldTaker::operator()(FieldInfo field, std::int64_t& out) {
    out = number_in(find(field)).value_or(out);
}

void FieldTaker::operator()(FieldInfo field, std::optional<std::int64_t>& out) {
    out = number_in(find(field));
}

void FieldTaker::operator()(FieldInfo field, std::string& out) {
    if (const Value* given = find(field); given != nullptr && given->as_string() != nullptr) {
        out = *given->as_string();
    }
}

void FieldTaker::operator()(FieldInfo field, StringMap& out) {
    out = text_map_in(find(field));
}

void FieldTaker::operator()(FieldInfo field, std::vector<std::string>& out) {
    out = text_list_in(find(field));
}

void FieldTaker::operator()(FieldInfo field, Value& out) {
    if (Value* given = find(field)) {
        out = std::move(*given);
    }
}

}  // namespace nl::api
