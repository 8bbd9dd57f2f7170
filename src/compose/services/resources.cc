#include "compose/services/resources.h"

#include "compose/services/gpus.h"
#include "compose/value_parsers.h"

#include <algorithm>
#include <cmath>

namespace nl::compose {
namespace {

constexpr std::int64_t kMegabyte = 1 << 20;
/// The default memory reservation, in MB.
constexpr std::int64_t kDefaultMemory = 300;
constexpr std::int64_t kLeastMemory = 10;
/// Compose has no default limit, but a runaway container must not exhaust the node.
constexpr std::int64_t kDefaultMemoryMax = 4096;
constexpr std::int64_t kDefaultLogFiles = 10;
constexpr double kMegahertzOfCpu = 1000;

/// `deploy { resources { kind { key } } }`
const Node* deployed(const Node& service, const char* kind, const char* key) {
    const Node* at = service.find("deploy");
    for (const char* name : {"resources", kind, key}) {
        at = at == nullptr ? nullptr : at->find(name);
    }
    return at;
}

const Node* either(const Node* first, const Node* second) {
    return first != nullptr ? first : second;
}

class Resources {
public:
    Resources(Draft& draft, const Step& step, HclBody& task, HclBody& config)
        : draft_(draft), step_(step), service_(*step.service), task_(task), config_(config) {}

    void add() {
        HclBody resources;
        add_memory(resources);
        add_cpu(resources);
        add_gpu_request(draft_, service_, resources);
        if (!resources.empty()) {
            task_.block("resources").append(std::move(resources));
        }
        add_limits();
        add_logs();
    }

private:
    std::int64_t megabytes(const Node* node) {
        const auto bytes = node == nullptr ? std::nullopt : read_size(node->text);
        if (node != nullptr && !bytes && !node->text.empty()) {
            draft_.note(
                *node, "{}: invalid size \"{}\"; use a value such as 64m", service_.name, node->text
            );
        }
        return bytes ? (*bytes + kMegabyte - 1) / kMegabyte : 0;
    }

    void add_memory(HclBody& resources) {
        const std::int64_t limit =
            megabytes(either(deployed(service_, "limits", "memory"), service_.find("mem_limit")));
        const std::int64_t wanted = megabytes(
            either(deployed(service_, "reservations", "memory"), service_.find("mem_reservation"))
        );
        const std::int64_t most =
            limit > 0 ? std::max(limit, kLeastMemory) : std::max(kDefaultMemoryMax, wanted);
        const std::int64_t reserved =
            std::clamp(wanted > 0 ? wanted : kDefaultMemory, kLeastMemory, most);
        if (reserved != kDefaultMemory) {
            resources.set("memory", fmt::format("{}", reserved));
        }
        if (most > reserved) {
            config_.set("memory_hard_limit", fmt::format("{}", most));
        }
    }

    void add_cpu(HclBody& resources) {
        const Node* limit = either(deployed(service_, "limits", "cpus"), service_.find("cpus"));
        const Node* node = either(deployed(service_, "reservations", "cpus"), limit);
        const auto cpus = node == nullptr ? std::nullopt : read_fraction(node->text);
        if (!cpus || *cpus <= 0) {
            return;
        }
        const auto shares = static_cast<std::int64_t>(std::lround(*cpus * kMegahertzOfCpu));
        resources.set("cpu", fmt::format("{}", std::max<std::int64_t>(shares, 1)));
        if (limit != nullptr) {
            draft_.note(
                *limit,
                "{}: the limit of {} CPUs becomes a reservation of {} MHz, which the task may "
                "exceed while others are idle; set cpu_hard_limit = true in its config to enforce "
                "it",
                service_.name,
                limit->text,
                shares
            );
        }
    }

    void add_limits() {
        if (const Node* size = service_.find("shm_size")) {
            const auto bytes = read_size(size->text);
            if (bytes && *bytes > 0) {
                config_.set("shm_size", fmt::format("{}", *bytes));
            } else if (!bytes) {
                draft_.note(
                    *size,
                    "{}: invalid size \"{}\"; use a value such as 64m",
                    service_.name,
                    size->text
                );
            }
        }
        const Node* pids =
            either(deployed(service_, "limits", "pids"), service_.find("pids_limit"));
        const auto number = pids == nullptr ? std::nullopt : read_number(pids->text);
        if (number && *number > 0) {
            config_.set("pids_limit", fmt::format("{}", *number));
        }
        const Node* ulimits = service_.find("ulimits");
        if (ulimits == nullptr || ulimits->items.empty()) {
            return;
        }
        HclBody& block = config_.block("ulimit");
        for (const Node& one : ulimits->items) {
            const bool is_map = one.kind == Node::Kind::Map;
            block.set_text(
                one.name,
                is_map ? fmt::format("{}:{}", one.text_at("soft"), one.text_at("hard")) : one.text
            );
        }
    }

    void add_logs() {
        const Node* logging = service_.find("logging");
        const std::string driver = logging == nullptr ? "" : logging->text_at("driver");
        const Node* options = logging == nullptr ? nullptr : logging->find("options");
        const bool is_file = driver.empty() || driver == "json-file" || driver == "local";
        std::int64_t files = kDefaultLogFiles;
        std::int64_t size = kDefaultLogFiles;
        if (is_file && options != nullptr) {
            files = std::max<std::int64_t>(
                read_number(options->text_at("max-file")).value_or(files), 1
            );
            const std::int64_t wanted = megabytes(options->find("max-size"));
            size = wanted > 0 ? wanted : size;
            for (const Node& one : options->items) {
                if (one.name != "max-file" && one.name != "max-size") {
                    draft_.note(
                        one,
                        "{}: the logging option {} is ignored: jobs manage their own log files",
                        service_.name,
                        one.name
                    );
                }
            }
        }
        draft_.log_megabytes += files * size * step_.replicas;
        if (files != kDefaultLogFiles || size != kDefaultLogFiles) {
            HclBody& logs = task_.block("logs");
            logs.set("max_files", fmt::format("{}", files));
            logs.set("max_file_size", fmt::format("{}", size));
        }
        if (is_file) {
            return;
        }
        HclBody& block = config_.block("logging");
        block.set_text("type", driver);
        std::vector<std::pair<std::string, std::string>> pairs;
        for (const Node& one : options == nullptr ? std::vector<Node>{} : options->items) {
            pairs.emplace_back(one.name, one.text);
        }
        if (!pairs.empty()) {
            block.set("config", hcl_map(pairs));
        }
    }

    Draft& draft_;
    const Step& step_;
    const Node& service_;
    HclBody& task_;
    HclBody& config_;
};

}  // namespace

void add_resources(Draft& draft, const Step& step, HclBody& task, HclBody& config) {
    Resources(draft, step, task, config).add();
}

}  // namespace nl::compose
