#include "sim/lives/job_edits.h"

#include "base/check.h"
#include "sched/testing/world.h"

#include <algorithm>
#include <functional>
#include <map>
#include <string>

namespace nl::sim {
namespace {

/// A limit that no scenario reaches.
constexpr Duration kDistantLimit = hours(1000);

/// Changes a number or a string, adds an item, sets what is unset, or changes a block's first
/// field.
void change_value(const codec::Type& type, void* value) {
    using codec::Category;
    if (type.category == Category::Bool) {
        *static_cast<bool*>(value) = !*static_cast<bool*>(value);
    } else if (type.category == Category::Signed) {
        ++*static_cast<std::int64_t*>(value);
    } else if (type.category == Category::Duration) {
        *static_cast<Duration*>(value) = *static_cast<Duration*>(value) + seconds(1);
    } else if (type.category == Category::Text) {
        *static_cast<std::string*>(value) += "x";
    } else if (type.category == Category::Value) {
        *static_cast<Value*>(value) = Value("x");
    } else if (type.category == Category::List) {
        const auto& list = static_cast<const codec::ListType&>(type);
        change_value(list.item(), list.add(value));
    } else if (type.category == Category::Map) {
        const auto& map = static_cast<const codec::MapType&>(type);
        change_value(map.item(), map.put(value, "x"));
    } else if (type.category == Category::Nullable) {
        const auto& nullable = static_cast<const codec::NullableType&>(type);
        void* held = const_cast<void*>(nullable.get(value));
        change_value(nullable.held(), held != nullptr ? held : nullable.make(value));
    } else {
        NL_ASSERT(type.category == Category::Struct);
        const auto& first = static_cast<const codec::StructType&>(type).fields.front();
        change_value(*first.type, static_cast<char*>(value) + first.offset);
    }
}

template <class Block>
void change_member(Block& block, std::string_view name) {
    const auto& fields = codec::struct_type<Block>().fields;
    const auto field = std::ranges::find(fields, name, &codec::StructType::Field::name);
    NL_ASSERT(field != fields.end());
    change_value(*field->type, reinterpret_cast<char*>(&block) + field->offset);
}

model::Constraint always_met() {
    return {.l_target = "${attr.kernel.name}", .r_target = "linux", .operand = "="};
}

/// Handles the fields for which change_value() gives a value that is invalid, or that stops the
/// job.
bool edit_by_hand(model::Job& job, std::string_view path) {
    model::TaskGroup& group = job.task_groups[0];
    model::Task& task = group.tasks[0];
    const std::map<std::string_view, std::function<void()>> edits{
        {"job.ttl", [&] { job.ttl = kDistantLimit; }},
        {"job.max_run_duration", [&] { job.max_run_duration = kDistantLimit; }},
        {"job.node_pool", [&] { job.node_pool = "all"; }},
        {"job.constraints", [&] { job.constraints.push_back(always_met()); }},
        {"job.scheduler_algorithm", [&] { job.scheduler_algorithm = "spread"; }},
        {"job.after", [&] { job.after.emplace_back(); }},
        {"group.constraints", [&] { group.constraints.push_back(always_met()); }},
        {"group.max_run_duration", [&] { group.max_run_duration = kDistantLimit; }},
        {"group.ephemeral_disk", [&] { ++group.ephemeral_disk->size_mb; }},
        {"group.networks", [&] { group.networks[0].dynamic_ports.push_back({.label = "new"}); }},
        {"group.stop_after_client_disconnect",
         [&] { group.stop_after_client_disconnect = kDistantLimit; }},
        {"group.type", [&] { group.type = "service"; }},
        {"group.max_parallel", [&] { group.max_parallel = 100; }},
        {"task.constraints", [&] { task.constraints.push_back(always_met()); }},
        {"task.kill_signal", [&] { task.kill_signal = "SIGTERM"; }},
        {"task.max_run_duration", [&] { task.max_run_duration = kDistantLimit; }},
        {"task.schedule", [&] { task.schedule.ensure(); }},
        {"service.checks", [&] { group.services[0].checks[0].timeout = seconds(2); }},
        {"service.port_label", [&] { group.services[0].port_label = "admin"; }},
        {"service.address_mode", [&] { group.services[0].address_mode = "host"; }},
    };
    const auto edit = edits.find(path);
    if (edit != edits.end()) {
        edit->second();
    }
    return edit != edits.end();
}

}  // namespace

model::Job editable_job(const std::string& id, std::int64_t count) {
    model::Job job = sched::testing::make_job(id, "service", count);
    model::TaskGroup& group = job.task_groups[0];
    group.update = model::UpdateStrategy{
        .stagger = seconds(30),
        .max_parallel = 1,
        .health_check = "checks",
        .min_healthy_time = seconds(3),
        .healthy_deadline = seconds(40),
        .progress_deadline = seconds(60)
    };
    group.migrate = model::MigrateStrategy{
        .max_parallel = 1,
        .health_check = "checks",
        .min_healthy_time = seconds(3),
        .healthy_deadline = seconds(40)
    };
    group.restart_policy = model::RestartPolicy{.interval = minutes(1), .mode = "fail"};
    group.reschedule_policy = model::ReschedulePolicy{
        .delay = seconds(5), .delay_function = "constant", .unlimited = true
    };
    group.networks.emplace_back().dynamic_ports = {{.label = "http"}, {.label = "admin"}};
    model::Service& service = group.services.emplace_back();
    service.name = id;
    service.provider = "nomad";
    service.port_label = "http";
    service.checks.push_back(
        {.name = "up", .type = "http", .path = "/", .interval = seconds(10), .timeout = seconds(1)}
    );
    group.tasks[0].kill_timeout = seconds(5);
    group.tasks[0].log_config = model::LogConfig{.max_files = 10, .max_file_size_mb = 10};
    return job;
}

bool is_editable(const model::FieldRule& rule) {
    return rule.effect != model::FieldEffect::Fixed && rule.effect != model::FieldEffect::ByItem;
}

void edit_field(model::Job& job, const model::FieldRule& rule) {
    if (edit_by_hand(job, rule.path)) {
        return;
    }
    const std::string_view name = rule.path.substr(rule.path.find('.') + 1);
    if (rule.path.starts_with("job.")) {
        change_member(job, name);
    } else if (rule.path.starts_with("group.")) {
        change_member(job.task_groups[0], name);
    } else if (rule.path.starts_with("task.")) {
        change_member(job.task_groups[0].tasks[0], name);
    } else {
        change_member(job.task_groups[0].services[0], name);
    }
}

}  // namespace nl::sim
