#include "balancer/passwords.h"

#include "base/letters.h"
#include "base/strings.h"
#include "crypto/hash.h"

#include <crypt.h>

#include <memory>
#include <utility>

namespace nl::balancer {

PasswordChecker::Outcome PasswordChecker::check(
    const StringMap& users,
    std::string_view header,
    const std::string& client,
    std::function<void(bool accepted)> done
) {
    constexpr std::string_view kScheme = "basic ";
    if (lower_case(header.substr(0, kScheme.size())) != kScheme) {
        return Outcome::Rejected;
    }
    const Bytes credentials =
        base64_decode(strings::trim(header.substr(kScheme.size()))).value_or("");
    const std::size_t colon = credentials.find(':');
    if (colon == std::string::npos || credentials.contains('\0')) {
        return Outcome::Rejected;
    }
    const std::string password = credentials.substr(colon + 1);
    const auto user = users.find(credentials.substr(0, colon));
    const bool is_known = user != users.end();
    // An unknown user takes as long as a wrong password, so that timing does not reveal user names.
    const std::string hash = (is_known ? user : users.begin())->second;
    const Bytes digest = crypto::sha256(hash + password);
    const Bytes key = crypto::sha256(hash + credentials);

    const std::lock_guard lock(mutex_);
    if (is_known && verified_.contains(digest)) {
        return Outcome::Accepted;
    }
    if (const auto queued = waiters_.find(key); queued != waiters_.end()) {
        if (queued->second.size() >= kWaitersMax) {
            return Outcome::Overloaded;
        }
        queued->second.push_back(std::move(done));
        return Outcome::Pending;
    }
    if (pending_.size() >= kPendingMax || pending_.count(client) >= kPendingPerClientMax) {
        return Outcome::Overloaded;
    }
    waiters_[key].push_back(std::move(done));
    thread_.post([this, password, hash, is_known, key, slot = pending_.insert(client)] {
        const bool is_accepted = !is_stopped_ && verify(password, hash) && is_known;
        std::unique_lock finished(mutex_);
        pending_.erase(slot);
        const auto waiting = waiters_.extract(key);
        finished.unlock();
        for (const auto& reply : waiting.mapped()) {
            if (!is_stopped_) {
                reply(is_accepted);
            }
        }
    });
    return Outcome::Pending;
}

bool PasswordChecker::verify(const std::string& password, const std::string& hash) {
    const Bytes digest = crypto::sha256(hash + password);
    // Only this thread modifies the cache, so it can read it without the lock.
    if (verified_.contains(digest)) {
        return true;
    }
    const auto state = std::make_unique<crypt_data>();
    const char* computed = ::crypt_r(password.c_str(), hash.c_str(), state.get());
    if (computed == nullptr || !crypto::equal_secrets(computed, hash)) {
        return false;
    }
    const std::lock_guard lock(mutex_);
    if (verified_.size() >= kCachedMax) {
        verified_.erase(verified_.begin());
    }
    verified_.insert(digest);
    return true;
}

void PasswordChecker::stop() {
    is_stopped_ = true;
    thread_.run_and_wait([] {});
}

}  // namespace nl::balancer
