#include "detect/database_url.h"

#include "base/format.h"
#include "detect/stacks/python_project.h"

namespace nl::detect {

DatabaseUrl database_url(std::string_view kind) {
    return kind == "postgres" ? DatabaseUrl{"5432", "DATABASE_URL", "POSTGRES_PASSWORD"}
                              : DatabaseUrl{"6379", "REDIS_URL", "REDIS_PASSWORD"};
}

PostgresDriver find_postgres_driver(const SourceTree& tree) {
    PostgresDriver out{
        .is_laravel = tree.has("artisan"),
        .is_jdbc = !tree.first_of({"pom.xml", "build.gradle", "build.gradle.kts"}).empty()
    };
    const PythonProject python = read_python_project(tree).value_or(PythonProject());
    out.accepts_sslmode = !python.uses({"asyncpg", "pg8000"});
    if (python.uses({"tortoise-orm"})) {
        out.scheme = "postgres";
    } else if (python.uses({"sqlalchemy", "flask-sqlalchemy", "sqlmodel"}) &&
               !python.uses({"psycopg2", "psycopg2-binary", "django"})) {
        // Without a driver in the scheme, SQLAlchemy loads psycopg2.
        for (const char* name : {"pg8000", "psycopg", "asyncpg"}) {
            out.scheme = python.uses({name}) ? fmt::format("postgresql+{}", name) : out.scheme;
        }
    }
    return out;
}

std::string database_url_template(
    std::string_view kind, bool is_private, const PostgresDriver& driver
) {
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
    const std::string password =
        fmt::format("{{{{ .{}.Value | urlquery }}}}", database.password_item);
    if (kind != "postgres") {
        return fmt::format(
            "{}{}=redis://:{}@{{{{ $address }}}}/0\n{{{{ end }}}}", out, database.variable, password
        );
    }
    const std::string url = fmt::format(
        "{}://app:{}@{{{{ $address }}}}/app{}\n",
        driver.scheme,
        password,
        driver.accepts_sslmode ? "?sslmode=disable" : ""
    );
    out += fmt::format("{}={}{}", database.variable, url, driver.is_laravel ? "DB_URL=" + url : "");
    if (driver.is_jdbc) {
        const std::string jdbc = fmt::format(
            "jdbc:postgresql://{{{{ $address }}}}/app?user=app&password={}\n", password
        );
        out += fmt::format(
            "JDBC_DATABASE_URL={0}QUARKUS_DATASOURCE_JDBC_URL={0}SPRING_DATASOURCE_URL=jdbc:"
            "postgresql://{{{{ $address }}}}/app\n"
            "SPRING_DATASOURCE_USERNAME=app\nSPRING_DATASOURCE_PASSWORD={{{{ .{1}.Value | toJSON "
            "}}}}\n",
            jdbc,
            database.password_item
        );
    }
    return out + "{{ end }}";
}

}  // namespace nl::detect
