#include "balancer/passwords.h"

#include "base/bytes.h"

#include <crypt.h>
#include <gtest/gtest.h>

#include <latch>

namespace nl::balancer {
namespace {

TEST(PasswordChecker, EqualCredentialsShareOneCheck) {
    constexpr int kRequests = 100;
    const auto state = std::make_unique<crypt_data>();
    const StringMap users{{"ann", ::crypt_r("right", "$2b$04$abcdefghijklmnopqrstuu", state.get())}
    };
    PasswordChecker checker;
    const auto check = [&](const std::string& login, std::function<void(bool)> done) {
        return checker.check(users, "Basic " + base64_encode(login), "192.0.2.1", std::move(done));
    };
    // This callback holds the checker's thread until all requests have arrived.
    std::latch arrived(1);
    check("ann:first", [&](bool) { arrived.wait(); });
    std::latch finished(std::ptrdiff_t{2} * kRequests);
    for (int i = 0; i < kRequests; ++i) {
        for (const bool is_known : {true, false}) {
            const auto outcome =
                check(is_known ? "ann:right" : "bob:right", [&, is_known](bool ok) {
                    EXPECT_EQ(ok, is_known);
                    finished.count_down();
                });
            if (outcome != PasswordChecker::Outcome::Pending) {
                ADD_FAILURE() << "request " << i << " was not queued";
                finished.count_down();
            }
        }
    }
    arrived.count_down();
    finished.wait();
    checker.stop();
}

}  // namespace
}  // namespace nl::balancer
