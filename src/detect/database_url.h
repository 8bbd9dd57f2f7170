#pragma once
// How an application receives the address of a database of `deploy -with`.

#include "detect/source_tree.h"

#include <string>
#include <string_view>

namespace nl::detect {

struct DatabaseUrl {
    const char* port;
    /// The environment variable that holds the URL.
    const char* variable;
    /// The item of the application's variable that holds a copy of the password.
    const char* password_item;
};

/// `kind` must be "postgres" or "redis".
DatabaseUrl database_url(std::string_view kind);

/// The form of PostgreSQL's address that a project's driver accepts.
struct PostgresDriver {
    std::string scheme{"postgresql"};
    /// The server has no TLS, which some drivers require by default. Others reject the parameter.
    bool accepts_sslmode{true};
    bool is_laravel{};
    bool is_jdbc{};
};
PostgresDriver find_postgres_driver(const SourceTree& tree);

/// Returns a template that sets the connection URL, in which @job@ stands for the application's job
/// ID. `kind` must be valid.
std::string database_url_template(
    std::string_view kind, bool is_private, const PostgresDriver& driver
);

}  // namespace nl::detect
