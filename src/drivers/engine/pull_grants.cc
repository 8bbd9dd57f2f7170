#include "drivers/engine/pull_grants.h"

#include "base/percent_encoding.h"
#include "io/files.h"
#include "io/log.h"

#include <fmt/ranges.h>

#include <algorithm>
#include <sstream>

namespace nl::drivers {
namespace {

constexpr std::size_t kPullGrantsMax = 1024;
constexpr const char* kGrantedToNode = " node";
constexpr const char* kGrantedToJob = " job ";

std::string grant_for_job(const std::string& image, const PullGrants::User& user) {
    return image + kGrantedToJob + percent_encode(user.namespace_) + " " + percent_encode(user.job);
}

}  // namespace

PullGrants::PullGrants(std::string file) : file_(std::move(file)) {
    std::istringstream in(io::read_file(file_).value_or(""));
    for (std::string line; std::getline(in, line);) {
        grants_.push_back(line);
    }
}

void PullGrants::grant(const std::string& image, const User& user) {
    const std::string line =
        user.has_own_login ? grant_for_job(image, user) : image + kGrantedToNode;
    const std::scoped_lock lock(mutex_);
    const bool is_known = std::erase(grants_, line) > 0;
    grants_.push_back(line);
    if (is_known) {
        return;
    }
    if (grants_.size() > kPullGrantsMax) {
        grants_.erase(grants_.begin());
    }
    const std::string text = fmt::format("{}\n", fmt::join(grants_, "\n"));
    auto saved = io::make_directories(file_.substr(0, file_.rfind('/')), 0711);
    if (saved) {
        saved = io::write_file_atomic(file_, text, 0600);
    }
    if (!saved) {
        io::log_warn("drivers", "cannot save who has pulled an image: {}", saved.error().message);
    }
}

void PullGrants::grant_recovered(const std::string& image, const std::string& task) {
    const std::scoped_lock lock(mutex_);
    recovered_.push_back(image + " " + task);
}

bool PullGrants::allows(const std::string& image, const User& user) const {
    const std::scoped_lock lock(mutex_);
    return std::ranges::count(grants_, image + kGrantedToNode) > 0 ||
           std::ranges::count(grants_, grant_for_job(image, user)) > 0 ||
           std::ranges::count(recovered_, image + " " + user.task) > 0;
}

bool PullGrants::is_restricted(const std::string& image) const {
    const std::scoped_lock lock(mutex_);
    return std::ranges::any_of(grants_, [&](const std::string& line) {
        return line.starts_with(image + kGrantedToJob);
    });
}

}  // namespace nl::drivers
