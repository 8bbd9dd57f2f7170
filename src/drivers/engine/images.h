#pragma once
// Images of an engine: there, loaded from a file, or pulled (once for all who wait, with progress),
// and removed again some time after the last task that used them. Only what was pulled or loaded
// here is removed, also by an agent that comes back: it is written down. A pull is tried once: the
// task's restart policy says how often a start is. Blocking; any thread.

#include "drivers/connection/http.h"
#include "drivers/engine/options/create.h"

#include <condition_variable>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <vector>

namespace nl::drivers {

/// What an engine is asked for to pull the plan's image.
EngineRequest pull_request(Engine engine, const ContainerPlan& plan, const RegistryLogin& login);

class Images {
public:
    using Say = std::function<void(const std::string& message)>;

    /// `record` is the file that remembers what was pulled here.
    Images(const EngineClient& engine, EnginePolicy policy, std::string record);
    Images(const Images&) = delete;
    Images& operator=(const Images&) = delete;

    /// The image's id, once it is there; `user` keeps it there until `release`.
    /// Errors: the registry's or engine's own words, and what mends it.
    Result<std::string> acquire(
        const ContainerPlan& plan, const std::string& user, const Say& say, const EngineCancel& stop
    );
    /// Gives the image a private tag, because no registry may have it. Once its own tag moves, the
    /// containerd image store deletes it, and so does `docker image prune` in the classic store. An
    /// image that was pulled here needs none. In the classic store, the tag waits until the image
    /// has no other, because `docker image prune -a` would take that one away.
    void keep(const std::string& image_id, const std::string& name, const EngineCancel& stop);
    /// Returns when the user last tagged the image, which the engine has described in `details`.
    /// The engine also counts the private tag, so an old image would seem newer than a later build.
    WallTime user_tag_time(const Value& details);
    /// The image a task found again after a restart uses.
    void note_use(const std::string& image_id, const std::string& user);
    void release(const std::string& user, Instant now);
    /// Gives a pinned image its private tag if no task uses it any more, as after `job stop`. A
    /// prune would otherwise delete it once the user has built the next one.
    void keep_if_unused(const std::string& image_id, const EngineCancel& stop);
    /// Returns true if a task has started with this image on this node, as far as it remembers.
    bool has_known(const std::string& image_id);
    /// Removes what nobody has used for the delay.
    void collect(Instant now);

    /// Records which of the images with a private tag the cluster's jobs need. Each entry of `needed`
    /// is an image ID. The others are spare until a task starts with them.
    void note_needed(const std::vector<std::string>& needed);
    /// Has remove_spare() remove the private tags of these images from any store and disk, as soon
    /// as they are spare. They belonged to a job that was purged.
    void note_purged(const std::vector<std::string>& image_ids);
    enum class Occasion : unsigned char { Timer, Deployment, Collection };
    /// Removes the private tags of spare images, oldest first, while the engine's disk is low. The
    /// timer removes only images that their registry still has, because the disk may recover. A
    /// collection removes those from any disk. The classic store keeps an image without a tag until
    /// the user prunes it, so there the tags go at once, and needed images get theirs.
    void remove_spare(Occasion occasion, const EngineCancel& stop);

private:
    struct Pull {
        bool done{};
        Result<std::string> result;
        std::vector<Say> listeners;
    };
    class Progress;
    Result<std::string> inspect(const std::string& image, const EngineCancel& stop) const;
    Result<std::string> load(const ContainerPlan& plan, const EngineCancel& stop) const;
    Result<std::string> pull(
        const ContainerPlan& plan, const std::shared_ptr<Pull>& pull, const EngineCancel& stop
    );
    Result<std::string> pull_as(
        const ContainerPlan& plan,
        const RegistryLogin& login,
        const std::shared_ptr<Pull>& pull,
        const EngineCancel& stop
    );
    void tell(const std::shared_ptr<Pull>& pull, const std::string& message);
    void save_record() const;
    bool is_kept_for_rollback(const std::string& image_id, Instant now) const;
    Result<void> add_private_tag(
        const std::string& image_id,
        const std::string& repository,
        const std::string& tag,
        const EngineCancel& stop
    );
    /// Returns true if the image may do without its private tag for now.
    bool has_tag_in_classic_store(const std::string& image_id, const EngineCancel& stop) const;
    void update_classic_tags(const EngineCancel& stop);
    void remove_purged(const EngineCancel& stop);
    /// Requires the lock.
    void forget_private_tag(const std::string& image_id, const std::string& tag);
    void load_tag_times();
    void load_needs();
    void save_needs() const;
    std::string private_tag_of(const std::string& image_id) const;
    bool is_spare(const std::string& image_id) const;
    /// Returns false if the engine still has the image under that name.
    bool remove(const std::string& image_id, const std::string& name) const;

    const EngineClient& engine_;
    EnginePolicy policy_;
    std::string record_;
    std::mutex mutex_;
    std::condition_variable changed_;
    std::map<std::string, std::shared_ptr<Pull>> pulls_;
    /// Image ids and who uses them.
    std::map<std::string, std::set<std::string>> users_;
    /// Image ids and the names under which they were pulled here: only those names are removed.
    std::map<std::string, std::set<std::string>> ours_;
    std::map<std::string, Instant> unused_since_;
    /// Whether a job needs an image with a private tag. It has no entry if the servers have not said.
    std::map<std::string, bool> is_needed_;
    /// The spare images for which the timer has already asked a registry.
    std::set<std::string> probed_;
    std::set<std::string> purged_;
    /// An image's last tag time, as the engine reported it before and after the private tag.
    struct TagTimes {
        WallTime before;
        WallTime after;
    };
    std::map<std::string, TagTimes> tag_times_;
    /// Held while a private tag is added, and taken before `mutex_`.
    std::mutex tagging_;
};

}  // namespace nl::drivers
