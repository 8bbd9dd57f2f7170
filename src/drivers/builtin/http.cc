#include "drivers/builtin/http.h"

#include "client/task/http_answer.h"
#include "crypto/hash.h"
#include "drivers/builtin/http_program.h"
#include "drivers/builtin/http_request.h"
#include "drivers/config.h"
#include "drivers/files/scratch_file.h"
#include "drivers/processes/command.h"
#include "io/files.h"
#include "jobspec/payload_config.h"

#include <unistd.h>

#include <algorithm>
#include <cctype>
#include <filesystem>
#include <utility>

namespace nl::drivers {
namespace {

using jobspec::HttpConfig;

constexpr std::size_t kResultBytesMax = 64U << 10;
constexpr const char* kResults = "/results";

std::string in_capitals(std::string text) {
    std::ranges::transform(text, text.begin(), [](unsigned char c) {
        return static_cast<char>(std::toupper(c));
    });
    return text;
}

Result<HttpRequest> request_of(const client::TaskSpec& task) {
    NL_TRY(HttpConfig config, read_config<HttpConfig>("driver http", task.config));
    if (const std::string problem = jobspec::http_config_problem(task.config); !problem.empty()) {
        return fail(ErrorCode::InvalidArgument, "config: {}", problem);
    }
    HttpRequest out;
    out.url = std::move(config.url);
    const bool sends = !config.body.empty() || !config.body_file.empty();
    out.method = config.method.empty() ? (sends ? "POST" : "GET") : in_capitals(config.method);
    bool has_key = false;
    for (const auto& [name, value] : config.headers) {
        // libcurl takes a header without a value only in this form.
        out.headers.push_back(value.empty() ? name + ";" : name + ": " + value);
        has_key = has_key || in_capitals(name) == "IDEMPOTENCY-KEY";
    }
    if (!has_key) {
        out.headers.push_back("Idempotency-Key: " + idempotency_key(task));
    }
    out.body = std::move(config.body);
    out.body_file = std::move(config.body_file);
    out.expect = config.expect.empty() ? std::vector<std::string>{"2xx"} : std::move(config.expect);
    out.timeout_ms = std::max<std::int64_t>(config.timeout.ms(), 1);
    out.redirects = config.redirects;
    out.retries = config.retries;
    out.repeatable = config.repeatable;
    if (const auto values = task.env.find("NOMAD_VALUES"); values != task.env.end()) {
        out.values_file =
            std::filesystem::path(values->second).lexically_relative(task.task_dir).string();
    }
    return out;
}

}  // namespace

std::string idempotency_key(const client::TaskSpec& task) {
    // "job.group[3]": the index names the copy.
    const std::string whole = fmt::format(
        "{}\n{}\n{}\n{}\n{}",
        task.namespace_,
        task.job_id,
        task.job_submitted,
        task.alloc_name,
        task.id.task
    );
    Uuid key;
    std::ranges::copy(crypto::sha256(whole).substr(0, key.bytes.size()), key.bytes.begin());
    return key.str();
}

HttpDriver::HttpDriver(HttpOptions options, Supervised& tasks)
    : options_(std::move(options)), tasks_(tasks) {}

void HttpDriver::fingerprint(Ticket ticket) {
    model::DriverInfo info;
    info.detected = true;
    info.healthy = true;
    info.health_description = "Healthy";
    info.attributes["driver.http"] = "true";
    tasks_.sink()({ticket, {}, client::Fingerprinted{"http", std::move(info)}});
}

Result<supervisor::SpawnSpec> HttpDriver::make_spec(const client::TaskSpec& task) const {
    NL_TRY(HttpRequest request, request_of(task));
    request.response_max = options_.response_max;
    request.egress_allow = options_.egress_allow;
    request.egress_deny_ports = options_.egress_deny_ports;
    if (::geteuid() == 0) {
        const std::string user = task.user.empty() ? "nobody" : task.user;
        NL_TRY_VOID(check_user(options_.users, "exec", user));
        NL_TRY(const TaskUser found, find_user(user));
        request.uid = found.uid;
        request.gid = found.gid;
    }
    supervisor::SpawnSpec spec;
    NL_TRY(spec.path, install_http_program(options_.directory));
    NL_TRY_VOID(io::make_directories(options_.directory + kResults, 0700));
    request.result_file = result_file(task.id);
    NL_TRY_VOID(write_scratch_file(task.task_dir + "/" + kHttpRequestFile, request.encode(), 0600));
    spec.argv = {"nomad-lite-http"};
    spec.env = make_env({}, {}, task.env);
    spec.cwd = task.task_dir;
    spec.net_ns = task.network.net_ns;
    if (!task.logs_disabled) {
        spec.stdout_prefix = fmt::format("{}/{}.stdout", task.logs_dir, task.id.task);
        spec.stderr_prefix = fmt::format("{}/{}.stderr", task.logs_dir, task.id.task);
        spec.log_max_files = task.log_max_files;
        spec.log_max_bytes = task.log_max_file_bytes;
    }
    return spec;
}

void HttpDriver::start(const client::TaskSpec& task, Ticket ticket) {
    auto spec = make_spec(task);
    if (!spec) {
        tasks_.sink()({ticket, task.id, client::StartFailed{std::move(spec.error()), false}});
        return;
    }
    tasks_.start("http", task, std::move(*spec), ticket);
}

void HttpDriver::stats(const client::TaskId& id, Ticket ticket) {
    tasks_.sink()({ticket, id, client::StatsAnswer{tasks_.usage(id)}});
}

void HttpDriver::destroy(const client::TaskId& id, Ticket ticket) {
    ::unlink(result_file(id).c_str());
    tasks_.destroy(id, ticket);
}

std::string HttpDriver::result_file(const client::TaskId& id) const {
    return options_.directory + kResults + "/" + instance_name(id);
}

void HttpDriver::note_exit(const client::TaskId& id, client::ExitResult& result) const {
    const std::string file = result_file(id);
    const auto text = io::read_file(file, kResultBytesMax);
    if (!text) {
        return;
    }
    // Told once: the supervisor may name the same end again.
    ::unlink(file.c_str());
    const HttpResult told = HttpResult::decode(*text);
    if (told.status != 0) {
        tasks_.sink()(
            {{}, id, client::DriverMessage{client::http_answer_words(told.status, told.requests)}}
        );
    }
    if (!result.succeeded() && result.error.empty()) {
        result.error = told.error;
    }
}

}  // namespace nl::drivers
