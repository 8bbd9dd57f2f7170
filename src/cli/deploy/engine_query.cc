#include "cli/deploy/engine_query.h"

#include "base/strings.h"
#include "cli/deploy/provenance.h"

#include <algorithm>

namespace nl::cli {

Result<Value> ask_engines(Api& api, const std::string& job, Value::Map query) {
    query["Job"] = job;
    auto answers = api.read_with_body({"engines", "query"}, std::move(query));
    if (!answers && answers.error().code != ErrorCode::NotFound) {
        return failure_of(answers.error(), "cannot ask the nodes about their images and data");
    }
    return std::move(answers).value_or(Value());
}

const Value::Map& driver_map_option(Doc task, const char* name) {
    const Doc option = task["Config"][name];
    return (option.list().empty() ? option : option.at(0)).map();
}

std::vector<ConfiguredMount> configured_mounts_of_task(Doc task) {
    std::vector<ConfiguredMount> out;
    for (const Doc bind : task["Config"]["volumes"].list()) {
        const std::string text = bind.text();
        const auto parts = strings::split(text, ":");
        if (text.starts_with('/')) {
            out.push_back(
                {std::string(parts.front()),
                 parts.size() < 3 || std::ranges::count(strings::split(parts[2], ","), "ro") == 0,
                 std::string(parts.size() > 1 ? parts[1] : parts[0])}
            );
        }
    }
    for (const Doc mount : task["Config"]["mount"].list()) {
        if (!mount["source"].text().empty()) {
            out.push_back(
                {mount["source"].text(), !mount["readonly"].flag(), mount["target"].text()}
            );
        }
    }
    return out;
}

std::vector<ConfiguredMount> configured_mounts(Doc job) {
    std::vector<ConfiguredMount> out;
    for (const Doc task : tasks_of_job(job)) {
        std::ranges::move(configured_mounts_of_task(task), std::back_inserter(out));
    }
    return out;
}

bool mounts_path(const std::vector<Doc>& tasks, const std::string& path) {
    std::vector<std::string> targets;
    for (const Doc task : tasks) {
        for (const Doc mount : task["VolumeMounts"].list()) {
            targets.push_back(mount["Destination"].text());
        }
        for (const Doc mount : task["Config"]["mount"].list()) {
            targets.push_back(mount["target"].text());
        }
        for (const Doc bind : task["Config"]["volumes"].list()) {
            const std::string text = bind.text();
            const auto parts = strings::split(text, ":");
            targets.emplace_back(parts.size() > 1 ? parts[1] : "");
        }
    }
    return std::ranges::any_of(targets, [&](const std::string& target) {
        return strings::clean_path("/" + target) == path;
    });
}

Value::Map& member_object(Value& task, const char* key) {
    Value& member = (*task.as_map())[key];
    if (member.as_map() == nullptr) {
        member = Value::Map();
    }
    return *member.as_map();
}

std::vector<Value*> member_objects(Value& parent, const char* key) {
    std::vector<Value*> out;
    if (!Doc(parent)[key].list().empty()) {
        for (Value& item : *parent.as_map()->at(key).as_list()) {
            if (item.as_map() != nullptr) {
                out.push_back(&item);
            }
        }
    }
    return out;
}

std::vector<Value*> mutable_tasks(Value& job) {
    std::vector<Value*> tasks;
    for (Value* group : member_objects(job, "TaskGroups")) {
        std::ranges::copy(member_objects(*group, "Tasks"), std::back_inserter(tasks));
    }
    return tasks;
}

}  // namespace nl::cli
