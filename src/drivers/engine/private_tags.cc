// Implements the private tags of Images: which images get one, and when it goes.

#include "base/bytes.h"
#include "base/percent_encoding.h"
#include "base/value_access.h"
#include "drivers/engine/images.h"
#include "drivers/usage/disk_level.h"
#include "io/clock.h"
#include "io/files.h"
#include "io/log.h"

#include <algorithm>
#include <sstream>

namespace nl::drivers {
namespace {

/// Unused images with a private tag stay this long, and this many for each name that they had.
constexpr Duration kPrivateTagKeptFor = hours(7 * 24);
constexpr std::int64_t kPrivateTagsKeptMax = 5;
constexpr std::string_view kPrivateRepository = "nomad-lite.invalid/kept-";
constexpr const char* kNeedsFileSuffix = ".needed";
constexpr const char* kTagTimesFileSuffix = ".tagged";
/// `system gc` waits for these calls.
constexpr Duration kSpareImageCallTimeout = seconds(5);
constexpr Duration kRegistriesProbedFor = seconds(10);
/// Where the system's containerd stores Docker's images, whatever Docker's own directory is.
constexpr const char* kSystemContainerdRoot = "/var/lib/containerd";

std::string repository_of_reference(const std::string& name) {
    return parse_image(name.substr(0, name.find('@'))).repository;
}

std::string private_repository(const std::string& repository) {
    return fmt::format("{}{:08x}", kPrivateRepository, crc32c(repository));
}

WallTime last_tag_time(const Value& details) {
    return parse_rfc3339(text_at(details, {"Metadata", "LastTagTime"})).value_or(WallTime{});
}

bool is_on_low_disk(const std::string& directory) {
    struct statvfs disk{};
    return ::statvfs(directory.c_str(), &disk) == 0 &&
           disk_level(space_of(disk), std::nullopt, false) != DiskLevel::Sufficient;
}

bool has_classic_store(const Value& info) {
    const auto names_containerd = [](const Value& pair) {
        return pair.as_list() != nullptr &&
               std::ranges::count(*pair.as_list(), Value("io.containerd.snapshotter.v1")) > 0;
    };
    return !info.is_null() &&
           std::ranges::none_of(list_at(info, {"DriverStatus"}), names_containerd);
}

struct ListedImages {
    /// The repository that each private one stands for, if the user still has a tag in it.
    StringMap origins{};
    Map<std::int64_t> created{};
};

ListedImages read_listed_images(const Value& list) {
    ListedImages out;
    if (list.as_list() == nullptr) {
        return out;
    }
    for (const Value& image : *list.as_list()) {
        out.created[text_at(image, {"Id"})] = int_at(image, {"Created"});
        for (const std::string& tag : text_list_at(image, {"RepoTags"})) {
            const std::string repository = repository_of_reference(tag);
            // Docker lists its default registry's images without these prefixes.
            for (const char* prefix : {"", "docker.io/", "docker.io/library/"}) {
                out.origins[private_repository(prefix + repository)] = repository;
            }
        }
    }
    return out;
}

struct SpareImage {
    std::string id;
    std::string tag;
    Instant unused_since;
};

}  // namespace

void Images::keep(const std::string& image_id, const std::string& name, const EngineCancel& stop) {
    const std::string repository = private_repository(repository_of_reference(name));
    const std::string tag = image_id.substr(image_id.find(':') + 1, 12);
    {
        const std::scoped_lock lock(mutex_);
        if (const auto need = is_needed_.find(image_id);
            need != is_needed_.end() && !need->second) {
            is_needed_.erase(need);
            save_needs();
        }
        const auto [names, is_new] = ours_.try_emplace(image_id, std::set{repository + ":" + tag});
        if (is_new) {
            save_record();
            save_needs();
        } else if (!names->second.contains(repository + ":" + tag)) {
            return;
        }
    }
    if (has_tag_in_classic_store(image_id, stop)) {
        // The image is in use again, so a prune would take the user's tag and leave the private
        // one.
        const std::string own = repository + ":" + tag;
        const std::scoped_lock tagging(tagging_);
        const std::string target = "/images/" + percent_encode(own);
        const auto image = engine_.call("GET", target + "/json", {}, kSpareImageCallTimeout, &stop);
        if (image && list_at(*image, {"RepoTags"}).size() > 1) {
            static_cast<void>(engine_.call("DELETE", target, {}, kSpareImageCallTimeout, &stop));
        }
        return;
    }
    if (const auto tagged = add_private_tag(image_id, repository, tag, stop); !tagged) {
        io::log_warn(
            "drivers", "cannot keep image {} for restarts: {}", name, tagged.error().message
        );
    }
}

void Images::keep_if_unused(const std::string& image_id, const EngineCancel& stop) {
    std::string name;
    {
        const std::scoped_lock lock(mutex_);
        if (users_.contains(image_id) || is_spare(image_id)) {
            return;
        }
        name = private_tag_of(image_id);
    }
    if (name.empty()) {
        return;
    }
    const std::size_t colon = name.rfind(':');
    const auto tagged =
        add_private_tag(image_id, name.substr(0, colon), name.substr(colon + 1), stop);
    if (!tagged && tagged.error().code != ErrorCode::NotFound && !stop.cancelled()) {
        io::log_warn(
            "drivers",
            "cannot keep image {} for a later start: {}",
            image_id,
            tagged.error().message
        );
    }
}

bool Images::has_known(const std::string& image_id) {
    const std::scoped_lock lock(mutex_);
    return ours_.contains(image_id);
}

bool Images::has_tag_in_classic_store(const std::string& image_id, const EngineCancel& stop) const {
    const auto get = [&](const std::string& target) {
        return engine_.call("GET", target, {}, kSpareImageCallTimeout, &stop).value_or(Value());
    };
    return !list_at(get("/images/" + percent_encode(image_id) + "/json"), {"RepoTags"}).empty() &&
           has_classic_store(get("/info"));
}

void Images::update_classic_tags(const EngineCancel& stop) {
    StringMap needed;
    StringMap spares;
    {
        const std::scoped_lock lock(mutex_);
        for (const auto& [id, is_needed] : is_needed_) {
            if (is_needed || is_spare(id)) {
                (is_needed ? needed : spares)[id] = private_tag_of(id);
            }
        }
    }
    const auto tag_as = [&](const std::string& id, const std::string& name) {
        const std::size_t colon = name.rfind(':');
        return add_private_tag(id, name.substr(0, colon), name.substr(colon + 1), stop).has_value();
    };
    std::string holder;
    for (const auto& [id, name] : needed) {
        holder = has_tag_in_classic_store(id, stop) || tag_as(id, name) ? id : holder;
    }
    for (const auto& [id, name] : spares) {
        // Removing an image's last tag would delete the image, but moving that tag does not.
        const std::string target = "/images/" + percent_encode(name);
        const auto tagged =
            engine_.call("GET", target + "/json", {}, kSpareImageCallTimeout, &stop);
        const bool is_absent = !tagged && tagged.error().code == ErrorCode::NotFound;
        const bool may_go = tagged && (holder.empty() ? policy_.gc_image : tag_as(holder, name));
        if (is_absent ||
            (may_go && engine_.call("DELETE", target, {}, kSpareImageCallTimeout, &stop))) {
            const std::scoped_lock lock(mutex_);
            if (is_spare(id)) {
                forget_private_tag(id, name);
            }
        }
    }
}

void Images::forget_private_tag(const std::string& image_id, const std::string& tag) {
    is_needed_.erase(image_id);
    ours_[image_id].erase(tag);
    if (ours_[image_id].empty()) {
        ours_.erase(image_id);
        unused_since_.erase(image_id);
    }
    save_record();
}

Result<void> Images::add_private_tag(
    const std::string& image_id,
    const std::string& repository,
    const std::string& tag,
    const EngineCancel& stop
) {
    const std::scoped_lock tagging(tagging_);
    const std::string image = "/images/" + percent_encode(image_id);
    NL_TRY(
        const Value before, engine_.call("GET", image + "/json", {}, policy_.call_timeout, &stop)
    );
    if (std::ranges::count(text_list_at(before, {"RepoTags"}), repository + ":" + tag) > 0) {
        return {};
    }
    const WallTime by_user = user_tag_time(before);
    const std::string target =
        fmt::format("{}/tag?repo={}&tag={}", image, percent_encode(repository), tag);
    NL_TRY_VOID(engine_.call("POST", target, {}, policy_.call_timeout, &stop));
    NL_TRY(
        const Value after, engine_.call("GET", image + "/json", {}, policy_.call_timeout, &stop)
    );
    const std::scoped_lock lock(mutex_);
    std::erase_if(tag_times_, [this](const auto& entry) { return !ours_.contains(entry.first); });
    tag_times_[image_id] = {by_user, last_tag_time(after)};
    std::string text;
    for (const auto& [id, times] : tag_times_) {
        text += fmt::format("{} {} {}\n", id, times.before.unix_ns, times.after.unix_ns);
    }
    return io::write_file_atomic(record_ + kTagTimesFileSuffix, text, 0600);
}

void Images::load_tag_times() {
    std::istringstream in(io::read_file(record_ + kTagTimesFileSuffix).value_or(""));
    std::string id;
    for (TagTimes times; in >> id >> times.before.unix_ns >> times.after.unix_ns;) {
        tag_times_[id] = times;
    }
}

WallTime Images::user_tag_time(const Value& details) {
    const WallTime reported = last_tag_time(details);
    const std::scoped_lock lock(mutex_);
    const auto known = tag_times_.find(text_at(details, {"Id"}));
    return known != tag_times_.end() && known->second.after == reported ? known->second.before
                                                                        : reported;
}

/// Returns "" if the image has none.
std::string Images::private_tag_of(const std::string& image_id) const {
    if (const auto names = ours_.find(image_id); names != ours_.end()) {
        for (const std::string& name : names->second) {
            if (name.starts_with(kPrivateRepository)) {
                return name;
            }
        }
    }
    return "";
}

bool Images::is_kept_for_rollback(const std::string& image_id, Instant now) const {
    const std::string tag = private_tag_of(image_id);
    if (tag.empty()) {
        return false;
    }
    if (is_needed_.contains(image_id) && is_needed_.at(image_id)) {
        return true;
    }
    const std::string repository = repository_of_reference(tag);
    const Instant since = unused_since_.at(image_id);
    const auto is_newer = [&](const auto& other) {
        return other.second > since && private_tag_of(other.first).starts_with(repository);
    };
    return now - since < kPrivateTagKeptFor &&
           std::ranges::count_if(unused_since_, is_newer) < kPrivateTagsKeptMax;
}

bool Images::is_spare(const std::string& image_id) const {
    const auto need = is_needed_.find(image_id);
    return need != is_needed_.end() && !need->second && unused_since_.contains(image_id);
}

void Images::load_needs() {
    std::istringstream in(io::read_file(record_ + kNeedsFileSuffix).value_or(""));
    std::string id;
    for (bool is_needed = false; in >> id >> is_needed;) {
        if (!private_tag_of(id).empty()) {
            is_needed_[id] = is_needed;
        }
    }
}

void Images::save_needs() const {
    std::string text;
    for (const auto& [id, is_needed] : is_needed_) {
        text += fmt::format("{} {:d}\n", id, is_needed);
    }
    if (const auto saved = io::write_file_atomic(record_ + kNeedsFileSuffix, text, 0600); !saved) {
        io::log_warn("drivers", "cannot save the list of needed images: {}", saved.error().message);
    }
}

void Images::note_needed(const std::vector<std::string>& needed) {
    const std::scoped_lock lock(mutex_);
    std::map<std::string, bool> needs;
    for (const auto& [id, names] : ours_) {
        if (!private_tag_of(id).empty()) {
            needs[id] = std::ranges::count(needed, id) > 0;
        }
    }
    if (needs != is_needed_) {
        is_needed_ = std::move(needs);
        save_needs();
    }
}

void Images::note_purged(const std::vector<std::string>& image_ids) {
    const std::scoped_lock lock(mutex_);
    purged_.insert(image_ids.begin(), image_ids.end());
}

void Images::remove_purged(const EngineCancel& stop) {
    StringMap tags;
    {
        const std::scoped_lock lock(mutex_);
        // A task may have started with the image since, or another job may need it.
        std::erase_if(purged_, [this](const std::string& id) {
            return !is_needed_.contains(id) || is_needed_.at(id);
        });
        for (const std::string& id : purged_) {
            if (is_spare(id)) {
                tags[id] = private_tag_of(id);
            }
        }
    }
    for (const auto& [id, tag] : tags) {
        const std::string target = "/images/" + percent_encode(tag);
        const auto image = engine_.call("GET", target + "/json", {}, kSpareImageCallTimeout, &stop);
        const bool is_absent = !image && image.error().code == ErrorCode::NotFound;
        // The image goes with its last tag.
        const bool may_go = image && (policy_.gc_image || list_at(*image, {"RepoTags"}).size() > 1);
        // The lock keeps a task from starting with the image while it is being removed.
        const std::scoped_lock lock(mutex_);
        if (is_spare(id) &&
            (is_absent ||
             (may_go && engine_.call("DELETE", target, {}, kSpareImageCallTimeout, &stop)))) {
            forget_private_tag(id, tag);
        }
    }
}

void Images::remove_spare(Occasion occasion, const EngineCancel& stop) {
    remove_purged(stop);
    const bool is_requested = occasion == Occasion::Collection;
    const bool is_timer = occasion == Occasion::Timer;
    std::vector<SpareImage> spares;
    bool has_needs = false;
    {
        const std::scoped_lock lock(mutex_);
        has_needs = !is_needed_.empty();
        std::erase_if(probed_, [this](const std::string& id) { return !is_spare(id); });
        for (const auto& [id, since] : unused_since_) {
            if (is_spare(id) && !(is_timer && probed_.contains(id))) {
                spares.push_back({id, private_tag_of(id), since});
            }
        }
    }
    if (spares.empty() && (is_timer || !has_needs)) {
        return;
    }
    const auto get = [&](const std::string& target) {
        return engine_.call("GET", target, {}, kSpareImageCallTimeout, &stop).value_or(Value());
    };
    const Value info = get("/info");
    if (has_classic_store(info)) {
        update_classic_tags(stop);
        return;
    }
    if (spares.empty() || !policy_.gc_image) {
        return;
    }
    const std::string root = text_at(info, {"DockerRootDir"});
    const auto is_low = [&] {
        return is_on_low_disk(root) || is_on_low_disk(kSystemContainerdRoot);
    };
    if (!is_requested && !is_low()) {
        return;
    }
    ListedImages listed = read_listed_images(get("/images/json"));
    // After a restart of the agent, all images have been unused for the same time.
    std::ranges::sort(spares, {}, [&](const SpareImage& one) {
        return std::pair(one.unused_since, listed.created[one.id]);
    });
    const Instant probes_end = io::now() + kRegistriesProbedFor;
    // The containerd image store gives a built image a digest too, so only its registry can tell.
    const auto is_in_registry = [&](const SpareImage& one) {
        const std::string& origin = listed.origins[repository_of_reference(one.tag)];
        if (origin.empty() || io::now() > probes_end) {
            return false;
        }
        const std::string reference = origin + "@" + one.id;
        EngineRequest request{.method = "GET", .target = "/distribution/" + reference + "/json"};
        const auto login = find_registry_login(reference, policy_.auth_file, policy_.auth_helper);
        if (login && !login->empty()) {
            request.headers["X-Registry-Auth"] = registry_auth_header(*login, reference);
        }
        const auto response = engine_.send(request, kSpareImageCallTimeout, &stop);
        return response && response->status == 200;
    };
    for (const SpareImage& one : spares) {
        if (!is_requested && !is_low()) {
            break;
        }
        const bool may_go = (!is_timer && is_low()) || is_in_registry(one);
        // The lock keeps a task from starting with the image while it is being removed.
        const std::scoped_lock lock(mutex_);
        if (is_timer) {
            probed_.insert(one.id);
        }
        if (may_go && is_spare(one.id) && remove(one.id, one.tag)) {
            forget_private_tag(one.id, one.tag);
        }
    }
}

}  // namespace nl::drivers
