#include "drivers/engine/images.h"

#include "base/bytes.h"
#include "base/letters.h"
#include "base/percent_encoding.h"
#include "base/value_access.h"
#include "drivers/engine/advice.h"
#include "io/clock.h"
#include "io/files.h"
#include "io/log.h"
#include "wire/value_json.h"

#include <algorithm>
#include <chrono>
#include <sstream>

namespace nl::drivers {
namespace {

constexpr Duration kProgressInterval = seconds(5);
constexpr Duration kImageRemovalTimeout = seconds(60);
constexpr const char* kPodmanPull = "/v4.0.0/libpod/images/pull";
constexpr std::string_view kLoadedWords[] = {"Loaded image ID: ", "Loaded image: "};

/// The reason in a line of an engine's stream; "" if it tells none. Newer engines have it in
/// `errorDetail` only.
std::string stream_error(const Value& line) {
    const std::string detail = text_at(line, {"errorDetail", "message"});
    return detail.empty() ? text_at(line, {"error"}) : detail;
}

}  // namespace

EngineRequest pull_request(Engine engine, const ContainerPlan& plan, const RegistryLogin& login) {
    EngineRequest out{.method = "POST"};
    if (engine == Engine::Podman) {
        // Its own call: short names and platforms as podman's configuration has them.
        out.target =
            fmt::format("{}?reference={}&policy=always", kPodmanPull, percent_encode(plan.image));
        if (plan.tls_verify) {
            out.target += fmt::format("&tlsVerify={}", *plan.tls_verify);
        }
        const std::pair<const char*, const std::string*> platform[] = {
            {"Arch", &plan.arch}, {"OS", &plan.os}, {"Variant", &plan.variant}
        };
        for (const auto& [name, value] : platform) {
            if (!value->empty()) {
                out.target += fmt::format("&{}={}", name, percent_encode(*value));
            }
        }
    } else {
        const ImageName name = parse_image(plan.image);
        out.target = "/images/create?fromImage=" + percent_encode(name.repository) +
                     (name.digest ? "" : "&tag=" + percent_encode(name.tag));
    }
    if (!login.empty()) {
        out.headers["X-Registry-Auth"] = registry_auth_header(login, plan.image);
    }
    return out;
}

/// Reads what an engine tells while it pulls: a JSON object a line.
class Images::Progress {
public:
    void feed(std::string_view bytes) {
        line_.append(bytes);
        for (std::size_t end = line_.find('\n'); end != std::string::npos; end = line_.find('\n')) {
            take(line_.substr(0, end));
            line_.erase(0, end + 1);
        }
    }
    void finish() { take(std::exchange(line_, {})); }

    std::string words(const std::string& image) const {
        std::int64_t done = 0;
        std::int64_t all = 0;
        for (const auto& [id, layer] : layers_) {
            done += layer.first;
            all += layer.second;
        }
        return fmt::format(
            "Pulling {}: {} of {} MiB in {} layers", image, done >> 20, all >> 20, layers_.size()
        );
    }

    std::string problem;
    /// Podman tells it; docker does not.
    std::string image_id;

private:
    void take(const std::string& text) {
        const auto parsed = wire::parse_json(text);
        if (!parsed) {
            return;
        }
        if (std::string error = stream_error(*parsed); !error.empty()) {
            problem = std::move(error);
        }
        const std::string layer = text_at(*parsed, {"id"});
        if (value_at(*parsed, {"images"}) != nullptr) {
            image_id = layer;
        } else if (!layer.empty()) {
            const std::int64_t total = int_at(*parsed, {"progressDetail", "total"});
            auto& [done, all] = layers_[layer];
            if (total > 0) {
                done = int_at(*parsed, {"progressDetail", "current"});
                all = total;
            } else if (text_at(*parsed, {"status"}) == "Pull complete") {
                done = all;
            }
        }
    }

    std::string line_;
    std::map<std::string, std::pair<std::int64_t, std::int64_t>> layers_;
};

Images::Images(const EngineClient& engine, EnginePolicy policy, std::string record)
    : engine_(engine), policy_(std::move(policy)), record_(std::move(record)) {
    std::istringstream in(io::read_file(record_).value_or(""));
    std::string id;
    std::string name;
    const Instant now = io::now();
    while (in >> id >> name) {
        ours_[id].insert(name);
        unused_since_.emplace(id, now);
    }
    load_needs();
    load_tag_times();
}

void Images::save_record() const {
    std::string text;
    for (const auto& [id, names] : ours_) {
        for (const std::string& name : names) {
            text += fmt::format("{} {}\n", id, name);
        }
    }
    static_cast<void>(io::make_directories(record_.substr(0, record_.rfind('/')), 0711));
    if (const auto written = io::write_file_atomic(record_, text, 0600); !written) {
        io::log_warn("drivers", "cannot save the list of pulled images: {}", written.error().message);
    }
}

Result<std::string> Images::inspect(const std::string& image, const EngineCancel& stop) const {
    NL_TRY(
        const Value found,
        engine_.call("GET", "/images/" + percent_encode(image) + "/json", {}, policy_.call_timeout, &stop)
    );
    const std::string id = text_at(found, {"Id"});
    if (id.empty()) {
        return fail(ErrorCode::Unavailable, "the container engine did not return an ID for image {}", image);
    }
    return id;
}

Result<std::string> Images::acquire(
    const ContainerPlan& plan, const std::string& user, const Say& say, const EngineCancel& stop
) {
    const ImageName name = parse_image(plan.image);
    const bool other_platform = !(plan.arch + plan.os + plan.variant).empty();
    const bool newest_wanted =
        plan.force_pull || other_platform || (name.tag == "latest" && !name.digest);
    auto there = plan.image.empty() ? Result<std::string>(fail(ErrorCode::NotFound, "no image name was specified"))
                                    : inspect(plan.image, stop);
    if (there && !newest_wanted) {
        note_use(*there, user);
        return there;
    }
    if (!there && there.error().code != ErrorCode::NotFound) {
        there.error().message = with_advice(there.error().message);
        return there;
    }
    // A task must not get an image through the pull of a task with another login.
    const std::string login = plan.login.empty() ? "" : " " + registry_auth_header(plan.login, plan.image);
    const std::string key = plan.load.empty() ? plan.image + login : plan.load;
    std::shared_ptr<Pull> pulled;
    bool first = false;
    {
        std::unique_lock lock(mutex_);
        auto& slot = pulls_[key];
        first = slot == nullptr;
        if (first) {
            slot = std::make_shared<Pull>();
        }
        pulled = slot;
        pulled->listeners.push_back(say);
        if (!first) {
            while (!pulled->done) {
                changed_.wait_for(lock, std::chrono::milliseconds(200));
                if (stop.cancelled()) {
                    return fail(ErrorCode::Cancelled, "cancelled");
                }
            }
        }
    }
    Result<std::string> result = !first              ? pulled->result
                                 : plan.load.empty() ? pull(plan, pulled, stop)
                                                     : load(plan, stop);
    if (first) {
        const std::scoped_lock lock(mutex_);
        pulled->result = result;
        pulled->done = true;
        pulls_.erase(key);
        changed_.notify_all();
        if (result && (!there || *there != *result)) {
            ours_[*result].insert(plan.image.empty() ? *result : plan.image);
            save_record();
        }
    }
    if (!result && there && plan.load.empty() && !plan.force_pull &&
        result.error().code != ErrorCode::Cancelled) {
        // The registry is out of reach; what the node has is better than nothing.
        say(fmt::format(
            "Failed to pull image {} ({}); using the copy cached on the node",
            plan.image,
            result.error().message
        ));
        result = there;
    }
    if (result) {
        note_use(*result, user);
    }
    return result;
}

void Images::tell(const std::shared_ptr<Pull>& pull, const std::string& message) {
    std::vector<Say> listeners;
    {
        const std::scoped_lock lock(mutex_);
        listeners = pull->listeners;
    }
    for (const Say& say : listeners) {
        say(message);
    }
}

Result<std::string> Images::load(const ContainerPlan& plan, const EngineCancel& stop) const {
    EngineRequest request{
        .method = "POST",
        .target = "/images/load?quiet=1",
        .body_file = plan.load,
        .content_type = "application/x-tar"
    };
    NL_TRY(const EngineResponse answer, engine_.send(request, plan.pull_timeout, &stop));
    if (answer.status >= 400) {
        Error error = engine_error(answer.status, answer.body);
        error.message = "Failed to load the image archive: " + error.message;
        return std::unexpected(std::move(error));
    }
    // A line for each image of the archive.
    std::string loaded;
    std::istringstream lines(answer.body);
    for (std::string line; std::getline(lines, line);) {
        const auto parsed = wire::parse_json(line);
        if (!parsed) {
            continue;
        }
        if (const std::string error = stream_error(*parsed); !error.empty()) {
            return fail(ErrorCode::InvalidArgument, "Failed to load the image archive: {}", error);
        }
        std::string said = text_at(*parsed, {"stream"});
        said.erase(std::min(said.find('\n'), said.size()));
        for (const std::string_view words : kLoadedWords) {
            if (said.starts_with(words) && loaded.empty()) {
                loaded = said.substr(words.size());
            }
        }
    }
    auto found = inspect(plan.image.empty() ? loaded : plan.image, stop);
    if (!found && found.error().code == ErrorCode::NotFound) {
        found.error().message = fmt::format(
            "the archive does not contain image \"{}\"{}",
            plan.image,
            loaded.empty() ? "" : " but \"" + loaded + "\""
        );
    }
    return found;
}

Result<std::string> Images::pull(
    const ContainerPlan& plan, const std::shared_ptr<Pull>& pull, const EngineCancel& stop
) {
    auto login = plan.login.empty()
                     ? find_registry_login(plan.image, policy_.auth_file, policy_.auth_helper)
                     : Result<RegistryLogin>(plan.login);
    if (!login) {
        const std::string problem = fmt::format(
            "Failed to find docker auth for repo \"{}\": {}",
            parse_image(plan.image).repository,
            login.error().message
        );
        if (!plan.auth_soft_fail) {
            // The login may be there at the next start.
            return fail(ErrorCode::Unavailable, "{}", problem);
        }
        tell(pull, problem + "; retrying without credentials");
        login = RegistryLogin{};
    }
    tell(pull, "Downloading image");
    Result<std::string> done = pull_as(plan, *login, pull, stop);
    if (!done && plan.auth_soft_fail && !login->empty() &&
        reason_of_pull_error(done.error()) == ErrorReason::LoginRefused) {
        tell(pull, "The registry rejected the credentials; retrying without credentials");
        done = pull_as(plan, {}, pull, stop);
    }
    if (!done && done.error().code != ErrorCode::Cancelled) {
        // The image, or the right to it, may be there at the next start.
        if (done.error().code != ErrorCode::InvalidArgument) {
            done.error().code = ErrorCode::Unavailable;
        }
        done.error().cause = FailureCause::ImagePull;
        done.error().message =
            fmt::format("Failed to pull `{}`: {}", plan.image, with_advice(done.error().message));
    }
    return done;
}

Result<std::string> Images::pull_as(
    const ContainerPlan& plan,
    const RegistryLogin& login,
    const std::shared_ptr<Pull>& pull,
    const EngineCancel& stop
) {
    const EngineRequest request = pull_request(policy_.engine, plan, login);
    const Instant begun = io::now();
    Instant told = begun;
    Progress progress;
    const auto is_late = [&] {
        return plan.pull_timeout.ns > 0 && io::now() - begun >= plan.pull_timeout;
    };
    // An engine that waits for a silent registry sends nothing, so silence is limited too.
    Duration idle = policy_.pull_activity_timeout;
    if (plan.pull_timeout.ns > 0 && (idle.ns == 0 || plan.pull_timeout < idle)) {
        idle = plan.pull_timeout;
    }
    bool late = false;
    const Result<void> streamed = engine_.stream(
        request,
        idle,
        [&](std::string_view bytes) {
            progress.feed(bytes);
            const Instant now = io::now();
            late = is_late();
            if (now - told >= kProgressInterval) {
                told = now;
                tell(pull, progress.words(plan.image));
            }
            return !late;
        },
        &stop
    );
    progress.finish();
    if (late || (!streamed && streamed.error().code != ErrorCode::Cancelled && is_late())) {
        return fail(
            ErrorCode::Timeout,
            "timed out after {} (image_pull_timeout)",
            nl::to_string(plan.pull_timeout)
        );
    }
    NL_TRY_VOID(streamed);
    if (!progress.problem.empty()) {
        return fail(ErrorCode::Unavailable, "{}", progress.problem);
    }
    return inspect(progress.image_id.empty() ? plan.image : progress.image_id, stop);
}

void Images::note_use(const std::string& image_id, const std::string& user) {
    const std::scoped_lock lock(mutex_);
    users_[image_id].insert(user);
    unused_since_.erase(image_id);
}

void Images::release(const std::string& user, Instant now) {
    const std::scoped_lock lock(mutex_);
    for (auto at = users_.begin(); at != users_.end();) {
        at->second.erase(user);
        if (!at->second.empty()) {
            ++at;
            continue;
        }
        if (ours_.contains(at->first)) {
            unused_since_.emplace(at->first, now);
        }
        at = users_.erase(at);
    }
}

void Images::collect(Instant now) {
    if (!policy_.gc_image) {
        return;
    }
    std::map<std::string, std::set<std::string>> gone;
    {
        const std::scoped_lock lock(mutex_);
        for (auto at = unused_since_.begin(); at != unused_since_.end();) {
            if (now - at->second < policy_.gc_image_delay || is_kept_for_rollback(at->first, now)) {
                ++at;
                continue;
            }
            // By the names that were pulled: what the node's owner called it otherwise stays.
            gone.insert(ours_.extract(at->first));
            is_needed_.erase(at->first);
            at = unused_since_.erase(at);
        }
        if (!gone.empty()) {
            save_record();
        }
    }
    for (const auto& [id, names] : gone) {
        for (const std::string& name : names) {
            remove(id, name);
        }
    }
}

bool Images::remove(const std::string& image_id, const std::string& name) const {
    const auto describe = [this](const std::string& image) {
        return engine_.call("GET", "/images/" + percent_encode(image) + "/json", {}, policy_.call_timeout);
    };
    // The name may be that of a successor by now.
    const auto named = describe(name);
    const bool has_moved =
        named ? text_at(*named, {"Id"}) != image_id : named.error().code == ErrorCode::NotFound;
    if (has_moved) {
        const auto image = describe(image_id);
        if (!image || !list_at(*image, {"RepoTags"}).empty()) {
            return true;
        }
    }
    const auto removed = engine_.call(
        "DELETE", "/images/" + percent_encode(has_moved ? image_id : name), {}, kImageRemovalTimeout
    );
    if (!removed && removed.error().code != ErrorCode::NotFound) {
        io::log(io::LogLevel::Debug, "drivers", "cannot remove image {}: {}", name, removed.error().message);
        return false;
    }
    return true;
}

}  // namespace nl::drivers
