#pragma once
// The conversation with authorities, whatever name it is about: the account's key, directories,
// nonces, accounts, and pauses when an authority asks for one or is away. Internal to acme.

#include "acme/messages.h"
#include "acme/shared.h"

#include <functional>
#include <optional>
#include <string>
#include <vector>

namespace nl::acme {

struct Answer {
    enum class Kind : unsigned char {
        Done,
        /// It was not carried out, and is sent again when the authority is ready.
        NotTaken,
        /// No answer came: it may have been carried out, or yet be.
        Lost,
        /// The authority failed at it, maybe half way.
        Failed,
        Refused,
    };
    Kind kind{};
    request::Response response{};
    Problem problem{};
};

class Authorities {
public:
    using Then = std::function<void(const Answer&)>;

    /// Nonces that are refused in a row before the authority counts as away.
    static constexpr int kBadNoncesMax = 10;
    /// Away or limiting for longer, an authority is passed over.
    static constexpr Duration kAwayMax = minutes(10);
    static constexpr Duration kLimitedMax = hours(1);

    explicit Authorities(Shared& shared) : shared_(&shared) {}

    /// Stores the key, and what has changed of the accounts.
    void advance();
    /// The directory if the authority may be asked now; else null, and what is missing is fetched.
    const Directory* reach(const Authority& authority);
    /// The same once there is an account.
    const Directory* log_in(const Authority& authority);

    // After those. `then` is called once, later.
    void get(const Authority& authority, std::string url, Then then);
    /// In the account's name; an empty payload only reads.
    void post(
        const Authority& authority, const std::string& url, const std::string& payload, Then then
    );

private:
    struct Session {
        std::optional<Directory> directory{};
        WallTime read_at{};
        std::vector<std::string> nonces{};
        int bad_nonces{0};
        /// The directory or the account is being asked for.
        bool is_busy{false};
    };

    void send(const Authority& authority, Request request, Then then);
    Answer sort(const Authority& authority, const CallEnd& end);
    void register_account(const Authority& authority, const Directory& directory);
    void change_email(const Authority& authority);
    Standing standing_of(const Authority& authority) const;
    void note_reached(const Authority& authority);
    void note_away(const Authority& authority, const std::string& why);
    void note_limit(const Authority& authority, const Answer& answer);
    void pause(const Authority& authority, Standing standing);

    Shared* shared_;
    /// By directory.
    Map<Session> sessions_;
    /// Not stored yet; meanwhile that authority is asked nothing.
    Map<Standing> changed_;
    bool is_writing_{false};
    std::int64_t failed_writes_{0};
    WallTime next_write_;
};

}  // namespace nl::acme
