#include "client/environment/task_env.h"

#include "base/letters.h"
#include "client/environment/step_values.h"
#include "model/runs/steps.h"

#include <charconv>
#include <utility>

namespace nl::client {
namespace {

constexpr std::string_view kMeta = "NOMAD_META_";

/// A name as the shell takes it: anything but letters, digits and '_' (and what `also` has) becomes
/// '_'.
std::string clean(std::string_view name, std::string_view also = "") {
    std::string out(name);
    for (char& c : out) {
        const bool ok = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') ||
                        (c >= '0' && c <= '9') || c == '_' ||
                        also.find(c) != std::string_view::npos;
        c = ok ? c : '_';
    }
    return out;
}

/// Under the cleaned name, and under the written one where it differs only by '-' and '.', which
/// are legal in an environment.
void put_both(
    StringMap& env, std::string_view prefix, std::string_view name, const std::string& value
) {
    env.insert_or_assign(std::string(prefix) + clean(name), value);
    env.insert_or_assign(std::string(prefix) + std::string(name), value);
}

std::string address(const std::string& ip, std::int64_t port) {
    const bool v6 = ip.find(':') != std::string::npos;
    return v6 ? fmt::format("[{}]:{}", ip, port) : fmt::format("{}:{}", ip, port);
}

/// A group's port is told as it is inside wherever the job says so (`to`), whatever the network:
/// behind docker's `ports` that is where the program listens. A task's own is the node's.
void put_port(
    StringMap& env,
    const model::AllocatedPortMapping& port,
    bool of_group,
    const NetworkState* network
) {
    const std::int64_t inside = port.to > 0 ? port.to : port.value;
    put_both(env, "NOMAD_IP_", port.label, port.host_ip);
    put_both(env, "NOMAD_PORT_", port.label, std::to_string(of_group ? inside : port.value));
    put_both(env, "NOMAD_ADDR_", port.label, address(port.host_ip, port.value));
    put_both(env, "NOMAD_HOST_IP_", port.label, port.host_ip);
    put_both(env, "NOMAD_HOST_PORT_", port.label, std::to_string(port.value));
    put_both(env, "NOMAD_HOST_ADDR_", port.label, address(port.host_ip, port.value));
    put_both(env, "NOMAD_ALLOC_PORT_", port.label, std::to_string(inside));
    if (network != nullptr && !network->status.address.empty()) {
        put_both(env, "NOMAD_ALLOC_INTERFACE_", port.label, network->status.interface_name);
        put_both(env, "NOMAD_ALLOC_IP_", port.label, network->status.address);
        put_both(env, "NOMAD_ALLOC_ADDR_", port.label, address(network->status.address, inside));
    }
    const bool v6 = port.host_ip.find(':') != std::string::npos;
    put_both(env, v6 ? "NOMAD_IPv6_" : "NOMAD_IPv4_", port.label, port.host_ip);
}

/// Ports of networks that tasks ask for themselves, as older jobs do: a task's own by their label,
/// those of its siblings by task and label.
void put_task_ports(StringMap& env, const TaskEnvInputs& in) {
    for (const auto& [task, given] : in.alloc.allocated_resources->tasks) {
        for (const model::NetworkResource& network : given.networks) {
            for (const auto* ports : {&network.reserved_ports, &network.dynamic_ports}) {
                for (const model::Port& port : *ports) {
                    const std::string name = task + "_" + port.label;
                    put_both(env, "NOMAD_IP_", name, network.ip);
                    put_both(env, "NOMAD_PORT_", name, std::to_string(port.value));
                    put_both(env, "NOMAD_ADDR_", name, address(network.ip, port.value));
                    if (task == in.task.name) {
                        put_port(
                            env, {port.label, port.value, port.to, network.ip}, false, nullptr
                        );
                    }
                }
            }
        }
    }
}

/// Where a sidecar of Consul's mesh offers other services; always on the task's own loopback.
void put_upstreams(StringMap& env, const TaskEnvInputs& in) {
    const std::string ip = "127.0.0.1";
    for (const model::Service& service : in.group.services) {
        if (!service.connect || !service.connect->sidecar_service ||
            !service.connect->sidecar_service->proxy) {
            continue;
        }
        for (const auto& upstream : service.connect->sidecar_service->proxy->upstreams) {
            const std::int64_t port = upstream.local_bind_port;
            put_both(env, "NOMAD_UPSTREAM_IP_", upstream.destination_name, ip);
            put_both(env, "NOMAD_UPSTREAM_PORT_", upstream.destination_name, std::to_string(port));
            put_both(env, "NOMAD_UPSTREAM_ADDR_", upstream.destination_name, address(ip, port));
        }
    }
}

/// "0-2,5", as cpusets have it.
std::string core_list(const std::vector<std::int64_t>& cores) {
    std::string out;
    for (std::size_t i = 0; i < cores.size();) {
        std::size_t last = i;
        while (last + 1 < cores.size() && cores[last + 1] == cores[last] + 1) {
            ++last;
        }
        out += (out.empty() ? "" : ",") + std::to_string(cores[i]);
        out += last > i ? "-" + std::to_string(cores[last]) : "";
        i = last + 1;
    }
    return out;
}

void put_limits(StringMap& env, const TaskEnvInputs& in) {
    const model::AllocatedTaskResources* allocated = nullptr;
    if (in.alloc.allocated_resources) {
        const auto at = in.alloc.allocated_resources->tasks.find(in.task.name);
        allocated = at == in.alloc.allocated_resources->tasks.end() ? nullptr : &at->second;
    }
    std::int64_t memory = in.task.resources ? in.task.resources->memory_mb : 0;
    std::int64_t memory_max = in.task.resources ? in.task.resources->memory_max_mb : 0;
    std::int64_t cpu = in.task.resources ? in.task.resources->cpu : 0;
    std::string cores;
    if (allocated != nullptr && allocated->memory) {
        memory = allocated->memory->memory_mb;
        memory_max = allocated->memory->memory_max_mb;
    }
    if (allocated != nullptr && allocated->cpu) {
        cpu = allocated->cpu->cpu_shares;
        const auto& item = allocated->cpu->item_cores;
        cores = core_list(item ? item->cores : allocated->cpu->reserved_cores);
    }
    env["NOMAD_MEMORY_LIMIT"] = std::to_string(memory);
    if (memory_max > 0) {
        env["NOMAD_MEMORY_MAX_LIMIT"] = std::to_string(memory_max);
    }
    env["NOMAD_CPU_LIMIT"] = std::to_string(cpu);
    env["NOMAD_CPU_CORES"] = cores;
}

void put_meta(StringMap& env, const TaskEnvInputs& in) {
    StringMap meta = in.job.meta;
    if (in.job.dispatched && in.job.parameterized_job) {
        // What a dispatch may leave out is there all the same, and empty.
        for (const std::string& key : in.job.parameterized_job->meta_optional) {
            meta.try_emplace(key, "");
        }
    }
    for (const StringMap* nearer : {&in.group.meta, &in.task.meta}) {
        for (const auto& [key, value] : *nearer) {
            meta.insert_or_assign(key, value);
        }
    }
    for (const auto& [key, value] : meta) {
        // Programs can read names with dots, though the shell cannot.
        for (const std::string& name : {clean(key, "."), clean(key)}) {
            env.insert_or_assign(std::string(kMeta) + name, value);
            env.insert_or_assign(std::string(kMeta) + upper_case(name), value);
        }
    }
}

}  // namespace

TaskPaths host_paths(std::string_view alloc_root, const Uuid& alloc, std::string_view task) {
    const std::string root = fmt::format("{}/{}", alloc_root, alloc.str());
    const std::string task_dir = fmt::format("{}/{}", root, task);
    return {
        root + "/alloc", task_dir, task_dir + "/local", task_dir + "/secrets", root + "/alloc/logs"
    };
}

TaskPaths own_paths() {
    return {"/alloc", "/", "/local", "/secrets", "/alloc/logs"};
}

const model::TaskGroup* group_of(const model::Allocation& alloc) {
    if (!alloc.job) {
        return nullptr;
    }
    for (const model::TaskGroup& group : alloc.job->task_groups) {
        if (group.name == alloc.task_group) {
            return &group;
        }
    }
    return nullptr;
}

std::int64_t alloc_index(std::string_view alloc_name) {
    const std::size_t open = alloc_name.rfind('[');
    std::int64_t index = 0;
    if (open != std::string_view::npos) {
        std::from_chars(alloc_name.data() + open + 1, alloc_name.data() + alloc_name.size(), index);
    }
    return index;
}

namespace {

/// Launches are named by their second; a backfill makes those of days that are long gone.
void put_launch_time(StringMap& env, std::string_view job) {
    for (const std::string_view mark : {"/periodic-", "/dispatch-"}) {
        const std::size_t at = job.rfind(mark);
        std::int64_t second = 0;
        if (at == std::string_view::npos) {
            continue;
        }
        const std::string_view digits = job.substr(at + mark.size());
        const auto [end, error] =
            std::from_chars(digits.data(), digits.data() + digits.size(), second);
        if (error == std::errc() && second > 0) {
            env["NOMAD_LAUNCH_TIME"] = to_rfc3339(WallTime{second * 1'000'000'000});
        }
        return;
    }
}

}  // namespace

TaskEnv::TaskEnv(const TaskEnvInputs& in)
    : secrets_(in.secrets != nullptr ? *in.secrets : StringMap{}),
      run_(run_references(in.alloc)),
      in_run_(model::is_workflow(in.job)),
      node_(&in.node),
      host_(in.host_env),
      region_(in.region) {
    StringMap& env = variables_;
    env["NOMAD_ALLOC_DIR"] = in.paths.alloc_dir;
    env["NOMAD_TASK_DIR"] = in.paths.local_dir;
    env["NOMAD_SECRETS_DIR"] = in.paths.secrets_dir;
    env["NOMAD_UNIX_ADDR"] = "unix://" + in.paths.secrets_dir + "/api.sock";
    put_limits(env, in);
    env["NOMAD_ALLOC_ID"] = in.alloc.id.str();
    env["NOMAD_SHORT_ALLOC_ID"] = in.alloc.id.str().substr(0, 8);
    env["NOMAD_ALLOC_NAME"] = in.alloc.name;
    env["NOMAD_ALLOC_INDEX"] = std::to_string(alloc_index(in.alloc.name));
    env["NOMAD_TASK_NAME"] = in.task.name;
    env["NOMAD_GROUP_NAME"] = in.group.name;
    env["NOMAD_JOB_ID"] = in.job.id;
    env["NOMAD_JOB_NAME"] = in.job.name;
    if (!in.job.parent_id.empty()) {
        env["NOMAD_JOB_PARENT_ID"] = in.job.parent_id;
        put_launch_time(env, in.job.id);
    }
    env["NOMAD_DC"] = in.node.datacenter;
    env["NOMAD_REGION"] = region_;
    env["NOMAD_NAMESPACE"] = in.alloc.namespace_;
    if (!in.parent_cgroup.empty()) {
        env["NOMAD_PARENT_CGROUP"] = in.parent_cgroup;
    }
    put_meta(env, in);
    put_run(env, in);
    env.insert(in.alloc.gang_env.begin(), in.alloc.gang_env.end());
    if (in.alloc.allocated_resources && in.alloc.allocated_resources->shared) {
        for (const model::AllocatedPortMapping& port :
             in.alloc.allocated_resources->shared->ports) {
            put_port(env, port, true, in.network);
        }
    }
    if (in.alloc.allocated_resources) {
        put_task_ports(env, in);
    }
    put_upstreams(env, in);
    if (in.network != nullptr && !in.network->status.private_address.empty()) {
        env["NOMAD_PRIVATE_IP"] = in.network->status.private_address;
    }
    // The task's own block sees the variables above; its values do not see each other (and
    // `env["X"]` stays as it is written).
    const Lookup lookup = [this](std::string_view name) { return substitute(name, false); };
    StringMap own;
    for (const auto& [key, value] : env) {
        if (key.starts_with(kMeta) && value.find("${") != std::string::npos) {
            own.insert_or_assign(
                key, interpolate(std::string_view(value), lookup, Unknown::Keep).value_or(value)
            );
        }
    }
    for (auto& [key, value] : std::exchange(own, {})) {
        env.insert_or_assign(key, value);
    }
    for (const auto& [key, value] : in.task.env) {
        auto expanded = interpolate(std::string_view(value), lookup, Unknown::Keep);
        own.insert_or_assign(expand(key), std::move(expanded).value_or(value));
    }
    for (auto& [key, value] : own) {
        env.insert_or_assign(key, std::move(value));
    }
}

void TaskEnv::add(const StringMap& more) {
    for (const auto& [key, value] : more) {
        variables_.insert_or_assign(key, value);
    }
}

StringMap TaskEnv::with_host() const {
    StringMap out = variables_;
    if (host_ != nullptr) {
        out.insert(host_->begin(), host_->end());
    }
    return out;
}

std::optional<std::string> TaskEnv::variable(std::string_view name) const {
    if (const auto at = variables_.find(name); at != variables_.end()) {
        return at->second;
    }
    if (host_ != nullptr) {
        if (const auto at = host_->find(name); at != host_->end()) {
            return at->second;
        }
    }
    return std::nullopt;
}

std::optional<std::string> TaskEnv::look_up(std::string_view name, bool with_env_index) const {
    if (auto value = variable(name)) {
        return value;
    }
    if (const auto at = secrets_.find(name); at != secrets_.end()) {
        return at->second;
    }
    if (const auto at = run_.find(name); at != run_.end()) {
        return at->second;
    }
    if (in_run_ && name.starts_with("from.")) {
        return "";
    }
    if (with_env_index && name.starts_with("env[\"") && name.ends_with("\"]") && name.size() > 7) {
        return variable(name.substr(5, name.size() - 7)).value_or("");
    }
    return node_variable(*node_, region_, name);
}

std::optional<std::string> TaskEnv::substitute(std::string_view name, bool with_env_index) const {
    if (substituted_bytes_ > kInterpolatedBytesMax) {
        return std::nullopt;
    }
    auto value = look_up(name, with_env_index);
    substituted_bytes_ += value ? value->size() : 0;
    return value;
}

std::string TaskEnv::expand(std::string_view text) const {
    return interpolate(
               text, [this](std::string_view name) { return substitute(name, true); }, Unknown::Keep
    )
        .value_or(std::string(text));
}

void TaskEnv::expand_in(model::DNSConfig& dns) const {
    for (auto* texts : {&dns.servers, &dns.searches, &dns.options}) {
        for (std::string& text : *texts) {
            text = expand(text);
        }
    }
}

Result<Value> TaskEnv::expand_config(const Value& config) const {
    auto expanded = interpolate(
        config, [this](std::string_view name) { return substitute(name, true); }, Unknown::Refuse
    );
    if (substituted_bytes_ > kInterpolatedBytesMax) {
        return fail(
            ErrorCode::InvalidArgument,
            "the variables in the task's meta, env and config expand to more than {} MiB; pass "
            "large values in a file",
            kInterpolatedBytesMax >> 20U
        );
    }
    return expanded;
}

}  // namespace nl::client
