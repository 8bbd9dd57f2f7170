#include "detect/database_url.h"

#include "base/format.h"

namespace nl::detect {

DatabaseUrl database_url(std::string_view kind) {
    return kind == "postgres"
               ? DatabaseUrl{"5432", "DATABASE_URL", "postgresql://app:", "/app", "POSTGRES_PASSWORD"}
               : DatabaseUrl{"6379", "REDIS_URL", "redis://:", "/0", "REDIS_PASSWORD"};
}

std::string database_url_template(std::string_view kind, bool is_private, bool for_laravel) {
    const DatabaseUrl database = database_url(kind);
    std::string out = fmt::format("{{{{ $db := printf \"%s-{}\" @job@ }}}}", kind);
    // The URL is set even while the database is down, because many programs default to SQLite.
    out +=
        is_private
            ? fmt::format("{{{{ $address := printf \"%s:{}\" $db }}}}\n", database.port)
            : R"({{ $address := "database-is-down.invalid" }})"
              "\n"
              R"({{ range nomadService $db }}{{ $address = printf (or (and (.Address | regexMatch ":") "[%s]:%d") "%s:%d") .Address .Port }}{{ end }})"
              "\n";
    out += "{{ with nomadVar (printf \"nomad/jobs/%s\" @job@) }}\n";
    const std::string url = fmt::format(
        "{}{{{{ .{}.Value | urlquery }}}}@{{{{ $address }}}}{}\n",
        database.start,
        database.password_item,
        database.end
    );
    return fmt::format(
        "{}{}={}{}{{{{ end }}}}",
        out,
        database.variable,
        url,
        for_laravel && kind == "postgres" ? "DB_URL=" + url : ""
    );
}

}  // namespace nl::detect
