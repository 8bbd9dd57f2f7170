#include "compose/services/service.h"

#include "base/letters.h"
#include "compose/env_secrets.h"
#include "compose/environment.h"
#include "compose/reading/env_file.h"
#include "compose/services/addresses.h"
#include "compose/services/build.h"
#include "compose/services/gpus.h"
#include "compose/services/mounts.h"
#include "compose/services/ports.h"
#include "compose/services/resources.h"
#include "compose/services/spread.h"
#include "compose/value_parsers.h"
#include "jobspec/capabilities.h"

#include <algorithm>
#include <array>
#include <map>

namespace nl::compose {
namespace {

using Pairs = std::vector<std::pair<std::string, std::string>>;

/// Environment variables in the order of their first definition; the last value wins.
class Variables {
public:
    void put(const std::string& name, const std::string& value) {
        const auto [at, is_new] = positions_.try_emplace(name, pairs_.size());
        if (is_new) {
            pairs_.emplace_back(name, value);
        } else {
            pairs_[at->second].second = value;
        }
    }
    std::optional<std::string> find(std::string_view name) const {
        const auto at = positions_.find(name);
        return at == positions_.end() ? std::nullopt : std::optional(pairs_[at->second].second);
    }
    const Pairs& pairs() const { return pairs_; }

private:
    Pairs pairs_;
    std::map<std::string, std::size_t, std::less<>> positions_;
};

/// Maps a compose key to an option of the docker driver.
struct Option {
    const char* from;
    const char* to;
};

constexpr std::array<Option, 6> kTexts{{
    {"working_dir", "work_dir"},
    {"hostname", "hostname"},
    {"mac_address", "mac_address"},
    {"runtime", "runtime"},
    {"cpuset", "cpuset_cpus"},
    {"oom_score_adj", "oom_score_adj"},
}};
constexpr std::array<Option, 5> kNamespaces{{
    {"cgroup", "cgroupns"},
    {"userns_mode", "userns_mode"},
    {"uts", "uts_mode"},
    {"pid", "pid_mode"},
    {"ipc", "ipc_mode"},
}};
constexpr std::array<Option, 5> kSwitches{{
    {"privileged", "privileged"},
    {"init", "init"},
    {"tty", "tty"},
    {"stdin_open", "interactive"},
    {"read_only", "readonly_rootfs"},
}};
constexpr std::array<Option, 6> kLists{{
    {"cap_add", "cap_add"},
    {"cap_drop", "cap_drop"},
    {"dns_search", "dns_search_domains"},
    {"dns_opt", "dns_options"},
    {"group_add", "group_add"},
    {"security_opt", "security_opt"},
}};
constexpr std::array<Option, 3> kMaps{{
    {"labels", "labels"},
    {"sysctls", "sysctl"},
    {"storage_opt", "storage_opt"},
}};

std::vector<std::string> texts_of(const Node* list) {
    std::vector<std::string> out;
    for (const Node& item : list == nullptr ? std::vector<Node>{} : list->items) {
        out.push_back(item.text);
    }
    return out;
}

/// Names and addresses of extra_hosts: "name:address" or "name=address".
Pairs hosts_of(const Node& service) {
    Pairs out;
    for (const std::string& host : texts_of(service.find("extra_hosts"))) {
        const std::size_t sign = host.find_first_of(":=");
        out.emplace_back(
            host.substr(0, sign), sign == std::string::npos ? "" : host.substr(sign + 1)
        );
    }
    return out;
}

bool is_restart_policy(const std::string& text) {
    constexpr std::string_view kWithLimit = "on-failure:";
    constexpr std::array<std::string_view, 6> kPolicies{
        "", "no", "false", "always", "unless-stopped", "on-failure"
    };
    return text.starts_with(kWithLimit) ? read_number(text.substr(kWithLimit.size())).has_value()
                                        : std::ranges::count(kPolicies, text) > 0;
}

class Service {
public:
    Service(Draft& draft, const Step& step, bool is_alone)
        : draft_(draft), step_(step), service_(*step.service), is_alone_(is_alone) {}

    Result<void> write(HclBody& group) {
        HclBody& task = begin(group);
        task.set_text("driver", "docker");
        if (!step_.after.empty()) {
            task.set("after", step_.after);
        }
        add_user_and_shutdown(task);
        if (draft_.restarts && !step_.restarts && !step_.ends) {
            task.block("restart").set_text("mode", "until_success");
        }
        if (step_.runs_once && !draft_.spread) {
            HclBody& restart = task.block("restart");
            restart.set("attempts", "0");
            restart.set_text("mode", "fail");
        }
        if (!step_.hook.empty()) {
            HclBody& lifecycle = task.block("lifecycle");
            lifecycle.set_text("hook", step_.hook);
            if (step_.sidecar) {
                lifecycle.set("sidecar", "true");
            }
        }
        HclBody& config = task.block("config");
        HclBody files;
        NL_TRY_VOID(add_container(config));
        NL_TRY_VOID(add_network(config));
        add_options(config);
        add_namespaces(config);
        add_mounts(draft_, service_, files, config);
        NL_TRY_VOID(add_environment(task));
        task.append(std::move(files));
        NL_TRY_VOID(
            draft_.spread && !step_.ends ? add_private_services(task, config)
                                         : add_health(task, config)
        );
        add_resources(draft_, step_, task, config);
        note_deploy();
        return move_arguments_to_variable(draft_, service_, task);
    }

private:
    HclBody& begin(HclBody& group) {
        group.blank_line();
        if (step_.replicas == 1) {
            return group.block("task", {service_.name});
        }
        HclBody& copies = group.block("dynamic", {"task"});
        copies.set("for_each", fmt::format("range(1, {})", step_.replicas + 1));
        copies.set("labels", fmt::format("[\"{}-${{task.value}}\"]", service_.name));
        return copies.block("content");
    }

    /// Sets the task's user and shutdown behavior.
    void add_user_and_shutdown(HclBody& task) {
        if (const std::string user = service_.text_at("user"); !user.empty()) {
            task.set_text("user", user);
        }
        if (const std::string signal = service_.text_at("stop_signal"); !signal.empty()) {
            task.set_text("kill_signal", signal);
        }
        if ((has_healthcheck(service_) || draft_.spread) && !step_.ends) {
            // Give service discovery clients time to switch before the task stops.
            task.set_text("shutdown_delay", "1s");
        }
        // Docker's default grace period.
        constexpr Duration kDefaultGracePeriod = seconds(10);
        const Duration time = time_of(service_, "stop_grace_period", kDefaultGracePeriod);
        task.set_text("kill_timeout", duration_text(time));
    }

    Result<std::vector<std::string>> words_of(const char* key) {
        const Node* node = service_.find(key);
        if (node == nullptr || node->kind != Node::Kind::Text) {
            return texts_of(node);
        }
        auto words = split_words(node->text);
        if (!words) {
            return draft_.input_error(
                *node, "{}: {}: {}", service_.name, key, words.error().message
            );
        }
        return words;
    }

    Result<void> add_container(HclBody& config) {
        const std::string variable = image_variable(draft_, service_);
        const std::string image = variable.empty() ? image_of(draft_, service_) : variable;
        if (image.empty()) {
            return draft_.input_error(
                service_,
                "{} has neither an image nor a build{}",
                service_.name,
                service_.find("provider") == nullptr ? ""
                                                     : ", and jobs do not support Compose providers"
            );
        }
        config.set("image", variable.empty() ? hcl_text(image) : "var." + variable);
        const Node* written = service_.find("image");
        draft_.settings[service_.name].has_own_image =
            written != nullptr && !draft_.world.environment.empty() &&
            !is_shared_setting(draft_.project, draft_.world, *written);
        const std::string policy = service_.text_at("pull_policy");
        constexpr std::array<std::string_view, 5> kWhereMissing{
            "", "missing", "if_not_present", "build", "never"
        };
        if (std::ranges::find(kWhereMissing, policy) == kWhereMissing.end()) {
            config.set("force_pull", "true");
        }
        if (policy == "never") {
            draft_.note(
                *service_.find("pull_policy"),
                "{}: pull_policy never is ignored: the image is pulled if the node does not have "
                "it",
                service_.name
            );
        }
        NL_TRY(const std::vector<std::string> entrypoint, words_of("entrypoint"));
        NL_TRY(const std::vector<std::string> command, words_of("command"));
        const auto is_emptied = [&](const char* key, const std::vector<std::string>& words) {
            const Node* node = service_.find(key);
            return node != nullptr && node->kind != Node::Kind::Null && words.empty();
        };
        if (is_emptied("entrypoint", entrypoint)) {
            config.set("entrypoint", "[]");
        }
        if (is_emptied("command", command) && entrypoint.empty()) {
            draft_.note(
                *service_.find("command"),
                "{}: an empty command does not clear the image's default command; to run the "
                "entrypoint without it, also set entrypoint",
                service_.name
            );
        }
        config.set_list("entrypoint", entrypoint);
        config.set_list("args", command);
        return {};
    }

    Result<void> add_network(HclBody& config) {
        const std::string mode = service_.text_at("network_mode");
        const std::string other = other_service(draft_.project, mode);
        const bool is_foreign = mode.starts_with("container:");
        if (!other.empty() || is_foreign || mode == "host" || mode == "none") {
            config.set_text("network_mode", mode_of(*service_.find("network_mode")));
            if (service_.find("ports") != nullptr && mode != "host") {
                draft_.note(
                    *service_.find("ports"),
                    "{} has no network of its own, so its ports are ignored: publish the ports {}",
                    service_.name,
                    other.empty() ? "of another service" : "at " + other
                );
            }
            return {};
        }
        NL_TRY(const std::vector<std::string> ports, publish_ports(draft_, service_));
        const bool only_first = step_.replicas > 1 && !ports.empty();
        if (only_first) {
            config.set("ports", fmt::format("task.value == 1 ? {} : []", hcl_list(ports)));
            draft_.note(
                *service_.find("ports"),
                "{}: its ports are mapped only to the first of the {} replicas",
                service_.name,
                step_.replicas
            );
        } else {
            config.set_list("ports", ports);
        }
        if (!is_alone_) {
            config.set_text("network_mode", "tasks");
            config.set_list("network_aliases", aliases());
        }
        return {};
    }

    /// Returns the additional names by which other containers reach this service.
    std::vector<std::string> aliases() const {
        std::vector<std::string> out = draft_.project.services.names_of(service_);
        if (step_.replicas == 1) {
            // It is the name of the task.
            std::erase(out, service_.name);
        }
        return out;
    }

    void add_options(HclBody& config) {
        for (const Option& option : kTexts) {
            if (const std::string text = service_.text_at(option.from); !text.empty()) {
                config.set_text(option.to, text);
            }
        }
        for (const Option& option : kSwitches) {
            if (is_true(service_.find(option.from))) {
                config.set(option.to, "true");
            }
        }
        draft_.needs.privileged = draft_.needs.privileged || is_true(service_.find("privileged"));
        for (const Option& option : kLists) {
            if (!draft_.spread || !std::string_view(option.from).starts_with("dns")) {
                config.set_list(option.to, texts_of(service_.find(option.from)));
            }
        }
        std::vector<std::string> hosts;
        for (const auto& [name, address] : hosts_of(service_)) {
            if (owner_of(draft_.project, address) == nullptr) {
                hosts.push_back(fmt::format("{}:{}", name, address));
            }
        }
        if (draft_.spread && !draft_.is_swarm && !step_.ends) {
            // A server may listen on its own name, which otherwise resolves to a virtual address.
            for (const std::string& name : private_names(draft_, service_)) {
                hosts.push_back(name + ":${NOMAD_PRIVATE_IP}");
            }
        }
        config.set_list("extra_hosts", hosts);
        // Unlike the text of a compose file, this is for the node to expand.
        config.replace_in_lists({"extra_hosts"}, ":$$${NOMAD_PRIVATE_IP}", ":$${NOMAD_PRIVATE_IP}");
        // Other resolvers would not know the names of the private network.
        if (!draft_.spread) {
            add_resolvers(config);
        }
        for (const std::string& capability : texts_of(service_.find("cap_add"))) {
            std::string name = lower_case(capability);
            name = name.starts_with("cap_") ? name.substr(4) : name;
            const auto& usual = jobspec::kDefaultTaskCapabilities;
            if (std::ranges::find(usual, name) == usual.end()) {
                draft_.needs.capabilities.insert(name);
            }
        }
        for (const Option& option : kMaps) {
            Pairs pairs;
            const Node* map = service_.find(option.from);
            for (const Node& one : map == nullptr ? std::vector<Node>{} : map->items) {
                pairs.emplace_back(one.name, one.text);
            }
            if (!pairs.empty()) {
                config.set(option.to, hcl_map(pairs));
            }
        }
        add_devices(config);
    }

    /// Converts `dns`. Static container addresses are not preserved, and a resolver cannot be given
    /// by name.
    void add_resolvers(HclBody& config) {
        std::vector<std::string> servers;
        const Node* written = service_.find("dns");
        for (const Node& one : written == nullptr ? std::vector<Node>{} : written->items) {
            const Node* owner = owner_of(draft_.project, one.text);
            if (owner == nullptr) {
                servers.push_back(one.text);
                continue;
            }
            draft_.note(
                one,
                "{}: the DNS server {} is ignored because {} does not keep its static address; "
                "publish its port 53, and use the node's address under dns",
                service_.name,
                one.text,
                owner->name
            );
        }
        config.set_list("dns_servers", servers);
    }

    /// Converts a reference to another service's namespace to a reference to its task.
    std::string mode_of(const Node& written) {
        const std::string other = other_service(draft_.project, written.text);
        if (!other.empty()) {
            return "task:" + task_of(draft_.project, other);
        }
        if (written.text.starts_with("container:")) {
            draft_.needs.privileged = true;
            draft_.note(
                written,
                "{}: {} must be running on the node that runs the job",
                service_.name,
                written.text
            );
        }
        return written.text;
    }

    void add_namespaces(HclBody& config) {
        for (const Option& option : kNamespaces) {
            const std::string mode = service_.text_at(option.from);
            if (mode.empty()) {
                continue;
            }
            config.set_text(option.to, mode_of(*service_.find(option.from)));
            draft_.needs.privileged = draft_.needs.privileged || mode == "host";
        }
        // Container engines share an IPC namespace only if it is marked shareable.
        if (draft_.project.services.shares_ipc(service_.name) && service_.text_at("ipc").empty()) {
            config.set_text("ipc_mode", "shareable");
        }
    }

    void add_devices(HclBody& config) {
        const Node* devices = service_.find("devices");
        for (const Node& device : devices == nullptr ? std::vector<Node>{} : devices->items) {
            const std::vector<std::string_view> parts = split(device.text, ':');
            const bool is_map = device.kind == Node::Kind::Map;
            const std::string inside = is_map             ? device.text_at("target")
                                       : parts.size() > 1 ? std::string(parts[1])
                                                          : "";
            const std::string rights = is_map             ? device.text_at("permissions")
                                       : parts.size() > 2 ? std::string(parts[2])
                                                          : "";
            HclBody& block = config.block("devices");
            block.set_text("host_path", is_map ? device.text_at("source") : std::string(parts[0]));
            if (!inside.empty()) {
                block.set_text("container_path", inside);
            }
            if (!rights.empty()) {
                block.set_text("cgroup_permissions", rights);
            }
        }
    }

    /// `own` is the service's `environment`.
    Result<void> read_env_files(const Variables& own, Variables& to) {
        const Lookup variables = [&](std::string_view name) {
            return draft_.project.variables(name).or_else([&] { return own.find(name); }
            ).or_else([&] { return to.find(name); });
        };
        const Node* files = service_.find("env_file");
        for (const Node& file : files == nullptr ? std::vector<Node>{} : files->items) {
            const std::string written =
                file.kind == Node::Kind::Map ? file.text_at("path") : file.text;
            const std::string path = draft_.secrets_path(file, written);
            const Node* required = file.find("required");
            if (draft_.world.inspect(path) == PathKind::Nothing) {
                if (required != nullptr && !is_true(required)) {
                    continue;
                }
                if (const std::string shared = draft_.path(file, written); shared != path) {
                    return draft_.input_error(
                        file,
                        "{}: {} does not read production's env_file {}; put its own values into {}",
                        service_.name,
                        draft_.world.preview_env_files ? "unless -env-file names it, a preview"
                                                       : "an environment",
                        shared,
                        path
                    );
                }
                return draft_.input_error(
                    file,
                    "{}: the env_file {} does not exist; check whether the project has an example "
                    "to copy",
                    service_.name,
                    path
                );
            }
            const std::string format = file.text_at("format");
            if (!format.empty() && format != "raw") {
                return draft_.input_error(
                    *file.find("format"),
                    "{}: unsupported format for the env_file {}; use raw or omit format",
                    service_.name,
                    path
                );
            }
            NL_TRY(const std::string text, read_env_text(draft_.world, path));
            const auto on_unset = [&](int line, std::string_view name) {
                note_unset(draft_.notes, path, line, name);
            };
            NL_TRY(
                const auto entries,
                format == "raw" ? read_raw_env_file(text, path)
                                : read_env_file(text, path, variables, on_unset)
            );
            add_derivations(entries, draft_.derivations);
            for (const EnvEntry& entry : entries) {
                if (const auto value = entry.value ? entry.value : variables(entry.name)) {
                    to.put(entry.name, *value);
                }
            }
        }
        return {};
    }

    Result<void> add_environment(HclBody& task) {
        ServiceSettings& settings = draft_.settings[service_.name];
        settings.has_env_file = service_.find("env_file") != nullptr;
        Variables own;
        const Node* environment = service_.find("environment");
        for (const Node& one : environment == nullptr ? std::vector<Node>{} : environment->items) {
            (one.uses_variable ? settings.variable_names : settings.literal_names).insert(one.name);
            if (one.kind != Node::Kind::Null) {
                own.put(one.name, one.text);
            }
        }
        Variables from_files;
        NL_TRY_VOID(read_env_files(own, from_files));
        Variables all;
        for (const auto& [name, value] : from_files.pairs()) {
            const Node* written = environment == nullptr ? nullptr : environment->find(name);
            if (written == nullptr || written->kind != Node::Kind::Null) {
                all.put(name, value);
                continue;
            }
            draft_.note(
                *written,
                "{}: {} has no value in environment, which unsets the value from env_file; to keep "
                "that value, remove it from environment",
                service_.name,
                name
            );
        }
        for (const auto& [name, value] : own.pairs()) {
            all.put(name, value);
        }
        read_gpu_environment(draft_, service_, all.find("NVIDIA_VISIBLE_DEVICES"));
        NL_TRY(const Pairs pairs, move_env_to_variable(draft_, service_, all.pairs(), task));
        if (pairs.empty()) {
            return {};
        }
        const bool has_names =
            std::ranges::all_of(pairs, [](const auto& pair) { return is_hcl_name(pair.first); });
        if (!has_names) {
            task.set("env", hcl_map(pairs));
            return {};
        }
        HclBody& env = task.block("env");
        for (const auto& [name, value] : pairs) {
            env.set_text(name, value);
        }
        return {};
    }

    Duration time_of(const Node& from, const char* key, Duration usual) {
        const std::string text = from.text_at(key);
        const auto time = read_duration(text);
        if (!time && !text.empty()) {
            draft_.note(
                *from.find(key),
                "{}: {} is not a duration such as 1m30s; using {} instead",
                service_.name,
                text,
                duration_text(usual)
            );
        }
        return time.value_or(usual);
    }

    /// Registers each of the service's names without a port, so that all ports pass through.
    Result<void> add_private_services(HclBody& task, HclBody& config) {
        std::set<std::string> names;
        for (const std::string& name : private_names(draft_, service_)) {
            names.insert(catalogue_name(name));
        }
        const auto add_name = [&](const std::string& name) -> HclBody& {
            HclBody& service = add_registration(task, name);
            // `allow` would close the ports on the node, too.
            if (draft_.ports.empty()) {
                service.set_list("allow", {"job:" + draft_.project.name});
            }
            return service;
        };
        for (const std::string& name : names) {
            HclBody& service = add_name(name);
            if (HclBody repeated; draft_.is_swarm) {
                NL_TRY_VOID(add_health(task, name == *names.begin() ? config : repeated, &service));
            }
        }
        if (draft_.is_swarm) {
            return {};
        }
        // Compose lets a service be called before it is healthy, and its check may depend on that.
        return add_health(
            task,
            config,
            has_healthcheck(service_) ? &add_name(catalogue_name(service_.name + "-check"))
                                      : nullptr
        );
    }

    static HclBody& add_registration(HclBody& task, const std::string& name) {
        HclBody& service = task.block("service");
        service.set_text("name", name);
        service.set_text("provider", "nomad");
        return service;
    }

    /// Adds the check to the `existing` service block, or else to a new one.
    Result<void> add_health(HclBody& task, HclBody& config, HclBody* existing = nullptr) {
        const Node* check = service_.find("healthcheck");
        if (check == nullptr) {
            return {};
        }
        const Node* test = check->find("test");
        const bool is_off =
            is_true(check->find("disable")) ||
            (test != nullptr && !test->items.empty() && test->items.front().text == "NONE");
        if (is_off) {
            config.block("healthchecks").set("disable", "true");
            return {};
        }
        if (!has_healthcheck(service_) || step_.ends) {
            return {};
        }
        std::vector<std::string> words = texts_of(test);
        const std::string form = words.empty() ? "CMD-SHELL" : words.front();
        if (form == "CMD" && words.size() > 1) {
            words.erase(words.begin());
        } else if (form == "CMD-SHELL") {
            words = {"/bin/sh", "-c", words.size() > 1 ? words[1] : test->text};
        } else {
            return draft_.input_error(
                *test, "{}: healthcheck.test must start with CMD, CMD-SHELL or NONE", service_.name
            );
        }
        HclBody& service =
            existing != nullptr ? *existing : add_registration(task, catalogue_name(service_.name));
        HclBody& to = service.block("check");
        to.set_text("type", "script");
        to.set_text("command", words.front());
        words.erase(words.begin());
        to.set_list("args", words);
        for (const char* key : {"interval", "timeout"}) {
            // Use Compose's default, and enforce the minimum that checks allow.
            const Duration time = std::max(time_of(*check, key, seconds(30)), seconds(1));
            to.set_text(key, duration_text(time));
        }
        return {};
    }

    /// Returns the name for service discovery: at most 63 letters, digits and dashes.
    std::string catalogue_name(const std::string& name) const {
        constexpr std::size_t kLongest = 63;
        std::string out = fmt::format("{}-{}", draft_.project.name, name);
        std::ranges::replace_if(out, [](char c) { return c == '_' || c == '.'; }, '-');
        out = out.substr(0, kLongest);
        while (out.ends_with('-')) {
            out.pop_back();
        }
        return out;
    }

    /// Adds notes for restart policies that are not preserved, since a job restarts failed tasks.
    void note_restart() {
        const Node* deploy = service_.find("deploy");
        const Node* policy = deploy == nullptr ? nullptr : deploy->find("restart_policy");
        const Node* written =
            policy == nullptr ? service_.find("restart") : policy->find("condition");
        const std::string how = written == nullptr ? "" : written->text;
        const bool is_condition = how == "any" || how == "none";
        if (!is_restart_policy(how) && (policy == nullptr || !is_condition)) {
            draft_.note(
                *written,
                "{}: Docker would reject the restart policy \"{}\"{}; use {}",
                service_.name,
                how,
                step_.restarts ? "" : ", and here the service restarts only if it fails",
                policy == nullptr ? "no, always, unless-stopped or on-failure"
                                  : "none, any or on-failure"
            );
            return;
        }
        if ((how == "no" || how == "false" || how == "none") && !step_.runs_once) {
            draft_.note(
                *written,
                "{}: the task is restarted if it fails, although the compose file disables "
                "restarts",
                service_.name
            );
        }
        const Node* limit = policy == nullptr ? nullptr : policy->find("max_attempts");
        limit = how.contains(':') ? written : limit;
        if (limit != nullptr && !step_.ends) {
            draft_.note(
                *limit,
                "{}: the restart limit is ignored; set mode = \"fail\" in its restart block to "
                "enforce one, but reaching it also stops the other containers",
                service_.name
            );
        }
    }

    void note_deploy() {
        note_restart();
        const Node* deploy = service_.find("deploy");
        if (deploy == nullptr) {
            return;
        }
        if (deploy->text_at("mode").starts_with("global")) {
            draft_.note(
                *deploy->find("mode"),
                "{} runs on one node only: to run it on every node, move its task to a job of type "
                "\"system\"",
                service_.name
            );
        }
        const Node* placement = deploy->find("placement");
        const Node* constraints = placement == nullptr ? nullptr : placement->find("constraints");
        for (const Node& one : constraints == nullptr ? std::vector<Node>{} : constraints->items) {
            draft_.note(
                one,
                "{}: the constraint {} is ignored: use a block such as constraint {{ attribute = "
                "\"${{node.unique.name}}\" value = \"NAME\" }}",
                service_.name,
                one.text
            );
        }
    }

    Draft& draft_;
    const Step& step_;
    const Node& service_;
    bool is_alone_;
};

}  // namespace

Result<void> add_service(Draft& draft, const Step& step, bool is_alone, HclBody& group) {
    return Service(draft, step, is_alone).write(group);
}

}  // namespace nl::compose
