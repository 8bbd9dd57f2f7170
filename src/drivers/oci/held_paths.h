#pragma once
// Files of an allocation that a container is to mount, held in place between the look at where they
// lead and the mount itself. Other tasks of the allocation run meanwhile and could put a link to
// anywhere in a folder's place. What was looked at is mounted once more below a folder that no task
// reaches, and the engine is given that path.

#include "base/error.h"

#include <string>
#include <utility>
#include <vector>

namespace nl::drivers {

class HeldPaths {
public:
    HeldPaths() = default;
    /// `folder` is made when something is held.
    explicit HeldPaths(std::string folder) : folder_(std::move(folder)) {}
    HeldPaths(HeldPaths&& other) noexcept
        : folder_(std::move(other.folder_)), held_(std::exchange(other.held_, {})) {}
    HeldPaths& operator=(HeldPaths&& other) noexcept {
        std::swap(folder_, other.folder_);
        std::swap(held_, other.held_);
        return *this;
    }
    HeldPaths(const HeldPaths&) = delete;
    HeldPaths& operator=(const HeldPaths&) = delete;
    /// The paths that were given out end with it; a container keeps what it mounted.
    ~HeldPaths();

    /// `real` is a path without links below `base`; a folder that is not there is made, as engines
    /// do. Without the right to mount it is the answer itself. Errors: InvalidArgument (there is a
    /// link by now), Unavailable.
    Result<std::string> hold(const std::string& base, const std::string& real);

private:
    std::string folder_;
    std::vector<std::string> held_;
};

}  // namespace nl::drivers
