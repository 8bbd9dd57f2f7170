#include "drivers/engine/sandboxes.h"

#include "base/bytes.h"
#include "base/percent_encoding.h"
#include "base/value_access.h"
#include "drivers/files/memory_tar.h"
#include "drivers/oci/shim.h"

#include <algorithm>
#include <cstring>

namespace nl::drivers {
namespace {

constexpr const char* kPauseRepository = "nomad-lite/pause";

std::string name_of(const Uuid& alloc) {
    return "nomad_init_" + alloc.str();
}

}  // namespace

Sandboxes::Sandboxes(
    const EngineClient& engine,
    const EnginePolicy& policy,
    Images& images,
    Containers& containers,
    std::string directory,
    const EngineCancel& stop
)
    : engine_(engine),
      policy_(policy),
      images_(images),
      containers_(containers),
      directory_(std::move(directory)),
      stop_(stop) {}

Result<std::string> Sandboxes::ensure_image() {
    if (!policy_.infra_image.empty()) {
        ContainerPlan plan;
        plan.image = policy_.infra_image;
        plan.pull_timeout = policy_.infra_image_pull_timeout;
        NL_TRY_VOID(images_.acquire(plan, "sandboxes", [](const std::string&) {}, stop_));
        return policy_.infra_image;
    }
    const std::string_view program = shim_program();
    const std::string tag = fmt::format("{:08x}", crc32c(program));
    const std::string image = fmt::format("{}:{}", kPauseRepository, tag);
    const std::scoped_lock lock(import_mutex_);
    if (engine_.call("GET", "/images/" + image + "/json", {}, policy_.call_timeout, &stop_)) {
        return image;
    }
    // Import our embedded pause program, so that creating a network needs no registry.
    MemoryTar tar;
    tar.add("pause", program, 0755);
    EngineRequest request{
        .method = "POST",
        .target = fmt::format(
            "/images/create?fromSrc=-&repo={}&tag={}", percent_encode(kPauseRepository), tag
        ),
        .body = tar.take(),
        .content_type = "application/x-tar"
    };
    NL_TRY(const EngineResponse response, engine_.send(request, policy_.call_timeout, &stop_));
    if (response.status >= 400 || response.body.find("\"error") != std::string::npos) {
        return std::unexpected(engine_error(response.status, response.body));
    }
    return image;
}

Result<Sandbox> Sandboxes::find(const Uuid& alloc) const {
    NL_TRY(
        const Value there,
        engine_.call(
            "GET", "/containers/" + name_of(alloc) + "/json", {}, policy_.short_call_timeout, &stop_
        )
    );
    if (!flag_at(there, {"State", "Running"})) {
        return fail(ErrorCode::NotFound, "the network sandbox container is not running");
    }
    std::string path = text_at(there, {"NetworkSettings", "SandboxKey"});
    if (path.empty()) {
        path = fmt::format("/proc/{}/ns/net", int_at(there, {"State", "Pid"}));
    }
    return Sandbox{text_at(there, {"Id"}), std::move(path)};
}

Result<Sandbox> Sandboxes::make(
    const Uuid& alloc, const std::string& hostname, const std::string& node_id
) {
    const std::string name = name_of(alloc);
    if (auto there = find(alloc)) {
        return there;
    }
    NL_TRY(const std::string image, ensure_image());
    containers_.remove(name);
    Value::Map body{
        {"Image", image},
        {"Labels",
         Value::Map{
             {kAllocLabel, alloc.str()},
             {kInstanceLabel, "network"},
             {kNodeLabel, node_id},
             {kDirectoryLabel, directory_}
         }},
        {"HostConfig",
         Value::Map{
             {"NetworkMode", "none"},
             {"CapDrop", Value::List{Value("ALL")}},
             {"ReadonlyRootfs", true},
             // It has no memory limit, because that would also count the runtime while it starts.
             // There is no restart policy, because a restarted sandbox would have no network.
             {"LogConfig", Value::Map{{"Type", "none"}}}
         }}
    };
    if (policy_.infra_image.empty()) {
        body["Cmd"] = Value::List{Value("/pause"), Value("pause")};
    }
    if (!hostname.empty()) {
        body["Hostname"] = hostname;
    }
    NL_TRY(
        const Value made,
        engine_.call("POST", "/containers/create?name=" + name, body, policy_.call_timeout, &stop_)
    );
    NL_TRY_VOID(engine_.call(
        "POST", "/containers/" + text_at(made, {"Id"}) + "/start", {}, policy_.call_timeout, &stop_
    ));
    return find(alloc);
}

void Sandboxes::remove(const Uuid& alloc) {
    containers_.remove(name_of(alloc));
}

}  // namespace nl::drivers
