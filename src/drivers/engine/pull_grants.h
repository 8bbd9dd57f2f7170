#pragma once
// Remembers for whom a registry has served an image. A pull by digest can only return the same
// image again, so `force_pull` then merely checks the login, and needs to do so only once.

#include <mutex>
#include <string>
#include <vector>

namespace nl::drivers {

/// Thread-safe. Images are named by their IDs. The oldest grants are forgotten beyond a limit.
class PullGrants {
public:
    struct User {
        std::string namespace_{};
        std::string job{};
        /// The task's ID, which includes its allocation.
        std::string task{};
        /// False if it pulls with the node's login or with none, as any job can.
        bool has_own_login{};
    };

    explicit PullGrants(std::string file);

    void grant(const std::string& image, const User& user);
    /// For a task that already ran the image when the agent started. Earlier releases kept no
    /// grants.
    void grant_recovered(const std::string& image, const std::string& task);
    bool allows(const std::string& image, const User& user) const;
    /// Returns true if a job's own login is known to have pulled the image.
    bool is_restricted(const std::string& image) const;

private:
    const std::string file_;
    mutable std::mutex mutex_;
    /// Oldest first, as in the file.
    std::vector<std::string> grants_;
    std::vector<std::string> recovered_;
};

}  // namespace nl::drivers
