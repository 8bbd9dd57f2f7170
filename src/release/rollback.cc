#include "release/rollback.h"

#include "base/value_access.h"
#include "model/deploy_marks.h"
#include "model/version_values.h"

#include <algorithm>
#include <utility>

namespace nl::release {
namespace {

Value::Map members_of(const Value& object) {
    return object.as_map() != nullptr ? *object.as_map() : Value::Map();
}

/// Returns the position of `content` in `known`, to which it is added if it is new.
std::size_t number_of_content(Value::Map content, std::vector<Value::Map>& known) {
    const auto position =
        static_cast<std::size_t>(std::ranges::find(known, content) - known.begin());
    if (position == known.size()) {
        known.push_back(std::move(content));
    }
    return position;
}

void erase_meta(Value::Map& owner, const char* key) {
    Value::Map meta = members_of(owner["Meta"]);
    meta.erase(key);
    owner["Meta"] = std::move(meta);
}

Value::Map definition_of(const Value& version) {
    Value::Map out = release_content(members_of(version));
    erase_meta(out, model::kValueSetMeta);
    for (Value& group : *out["TaskGroups"].as_list()) {
        Value::List tasks;
        for (const Value& task : list_at(group, {"Tasks"})) {
            Value::Map fields = members_of(task);
            erase_meta(fields, model::kValuesMeta);
            erase_meta(fields, model::kReleasedAtMeta);
            tasks.emplace_back(std::move(fields));
        }
        (*group.as_map())["Tasks"] = std::move(tasks);
    }
    return out;
}

}  // namespace

bool have_same_definition(const Value& one, const Value& other) {
    return definition_of(one) == definition_of(other);
}

Value::Map release_content(const Value::Map& version) {
    Value::Map out = version;
    for (const char* field :
         {"Version",
          "VersionTag",
          "Stable",
          "Stop",
          "Status",
          "StatusDescription",
          "SubmitTime",
          "CreateIndex",
          "ModifyIndex",
          "JobModifyIndex",
          "NomadTokenID"}) {
        out.erase(field);
    }
    Value::List groups;
    for (const Value& group : list_at(version, {"TaskGroups"})) {
        Value::Map fields = members_of(group);
        fields.erase("Count");
        fields.erase("Scaling");
        groups.emplace_back(std::move(fields));
    }
    out["TaskGroups"] = std::move(groups);
    return out;
}

std::vector<VersionFacts> describe_versions(const Value::List& versions) {
    std::vector<VersionFacts> out;
    std::vector<Value::Map> contents;
    for (const Value& version : versions) {
        // Only a deployment can mark a version as stable.
        const bool has_deployment =
            std::ranges::any_of(list_at(version, {"TaskGroups"}), [](const Value& group) {
                return int_at(group, {"Update", "MaxParallel"}) > 0;
            });
        Value::Map content = release_content(members_of(version));
        Value::Map definition = content;
        erase_meta(definition, model::kValueSetMeta);
        out.push_back(
            {.number = int_at(version, {"Version"}),
             .has_worked =
                 (flag_at(version, {"Stable"}) || !has_deployment) && !flag_at(version, {"Stop"}),
             .content = number_of_content(std::move(content), contents),
             .definition = number_of_content(std::move(definition), contents)}
        );
    }
    return out;
}

RollbackPlan plan_rollback(const std::vector<VersionFacts>& versions) {
    const auto is_other_release = [&](const VersionFacts& one) {
        return one.has_worked && one.content != versions.front().content;
    };
    const auto target = std::ranges::find_if(versions, is_other_release);
    if (target == versions.end()) {
        return {};
    }
    RollbackPlan out{.target = target->number};
    // A rollback that keeps the values repeats only the definition.
    const auto original = std::find_if(target, versions.end(), [&](const VersionFacts& one) {
        return one.content == versions.front().content ||
               (one.definition == versions.front().definition &&
                one.definition != target->definition);
    });
    if (original == versions.end()) {
        return out;
    }
    out.returned_to = original->number;
    const auto earlier = std::find_if(original, versions.end(), [&](const VersionFacts& one) {
        return is_other_release(one) && one.content != target->content &&
               one.content != original->content;
    });
    if (earlier != versions.end()) {
        out.further_back = earlier->number;
    }
    return out;
}

}  // namespace nl::release
