#pragma once
// How an application receives the address of a database of `deploy -with`.

#include <string>
#include <string_view>

namespace nl::detect {

struct DatabaseUrl {
    const char* port;
    /// The environment variable that holds the URL.
    const char* variable;
    /// The parts of the URL before the password and after the address.
    const char* start;
    const char* end;
    /// The item of the application's variable that holds a copy of the password.
    const char* password_item;
};

/// `kind` must be "postgres" or "redis".
DatabaseUrl database_url(std::string_view kind);
/// Returns a template that sets the connection URL, in which @job@ stands for the application's job
/// ID. `for_laravel` also sets DB_URL. `kind` must be valid.
std::string database_url_template(std::string_view kind, bool is_private, bool for_laravel);

}  // namespace nl::detect
