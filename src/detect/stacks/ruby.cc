// Rails, Sinatra and other Rack applications.

#include "detect/stacks/stack.h"
#include "expr/capture_adapter.h"

namespace nl::detect {
namespace {

/// Debian packages that gems load or run. The build stage has the headers.
constexpr std::pair<const char*, const char*> kRubyLibraries[] = {
    {"pg", " libpq5"},
    {"mysql2", " libmariadb3"},
    {"sqlite3", " libsqlite3-0"},
    {"mini_magick", " imagemagick"},
    {"ruby-vips|image_processing", " libvips"},
    {"ethon", " curl"},
};

}  // namespace

StackPlan ruby_environment(const SourceTree& tree, const std::string& usual) {
    StackPlan plan{
        .base = "ruby", .ignored = ".bundle\nvendor/bundle\nlog/*.log\ntmp/cache\ntmp/pids/*.pid\n"
    };
    const std::string wanted = first_nonempty(
        {tree.find("Gemfile", R"(^ruby\s+["']([\d.]+)["'])"),
         tree.find(".ruby-version", R"((\d[\d.]*))"),
         pinned_tool_version(tree, {"ruby"}),
         tree.find("Gemfile.lock", R"(^RUBY VERSION\s+ruby ([\d.]+))"),
         tree.find("Gemfile", R"(^ruby\s+(["'][^#\n]*))")}
    );
    // Bundler rejects any other patch release than the one that a Gemfile names.
    const std::string version =
        expr::contains_match(wanted, R"(\A[\d.]+\z)")
            ? wanted
            : choose_runtime_version(wanted, {usual, "3.4", "3.3", "3.2", "3.1"}, plan);
    plan.title = "Ruby " + version;
    plan.values["version"] = version;
    // Bundler updates a lock file from another platform, and a later COPY would undo that.
    const std::string lock = tree.text("Gemfile.lock");
    const bool reads_source =
        (!lock.empty() && !expr::contains_match(lock, R"(^  (ruby|\S+-linux\S*)$)")) ||
        expr::contains_match(
            tree.text("Gemfile"), R"(\b(gemspec|path|eval_gemfile|require_relative)\b)"
        );
    plan.values["install"] = dependency_steps(
        tree,
        {"Gemfile", "Gemfile.lock", ".ruby-version", ".tool-versions"},
        "bundle install && rm -rf /usr/local/bundle/cache",
        reads_source,
        ""
    );
    return plan;
}

DetectedStack detect_ruby(const SourceTree& tree, const std::string& command) {
    const std::string entry = tree.first_of({"config.ru", "app.rb", "server.rb", "main.rb"});
    if (!tree.has("Gemfile") || (entry.empty() && command.empty())) {
        return std::nullopt;
    }
    StackPlan plan = ruby_environment(tree, "3.4");
    plan.values["environment"] =
        "RAILS_ENV=production RACK_ENV=production BUNDLE_WITHOUT=development:test";
    const std::string gems = tree.text("Gemfile") + tree.text("Gemfile.lock");
    const auto uses = [&](const std::string& names) {
        return expr::contains_match(gems, R"(^(\s*gem\s+["']|    )()" + names + R"()["' ])");
    };
    const bool has_server = uses("puma|thin|webrick|falcon");
    if (command.empty() && !has_server) {
        plan.values["build"] = entry == "config.ru" || uses("rackup")
                                   ? "RUN bundle add puma\n"
                                   : "RUN bundle add puma rackup\n";
    }
    plan.command = !command.empty()              ? command
                   : entry != "config.ru"        ? "bundle exec ruby " + entry
                   : has_server && !uses("puma") ? "bundle exec rackup -o 0.0.0.0 -p $PORT"
                                                 : "bundle exec puma -b tcp://0.0.0.0:$PORT";
    std::string libraries;
    for (const auto& [gem, packages] : kRubyLibraries) {
        libraries += uses(gem) ? packages : "";
    }
    // The package archives of old images no longer exist. Bundler runs git for gems from there, and
    // these gems link to more libraries.
    const bool is_small = version_numbers(plan.values["version"]) >= std::vector<long>{3} &&
                          !expr::contains_match(gems, R"(^(GIT)$|\bgit(hub)?:)") &&
                          !uses("rmagick|charlock_holmes|curb|idn-ruby|rugged");
    plan.values["variant"] = is_small ? "-slim" : "";
    plan.values["runtime"] =
        is_small && !libraries.empty() ? apt_install_step(libraries.substr(1)) : "";
    add_node_assets(tree, plan, "");
    if (tree.has("config/application.rb") && uses("rails|railties")) {
        plan.values["environment"] += " RAILS_LOG_TO_STDOUT=1 RAILS_SERVE_STATIC_FILES=1";
        plan.values["build"] += "RUN mkdir -p tmp/pids log";
        if (tree.has("app/assets") && uses("sprockets|sprockets-rails|propshaft")) {
            plan.values["build"] += " && SECRET_KEY_BASE=build bundle exec rake assets:precompile";
        }
        plan.generated_secrets = {"SECRET_KEY_BASE"};
        plan.migration = tree.has("config/database.yml") ? "bundle exec rake db:prepare" : "";
        plan.health =
            tree.text("config/routes.rb").contains("\"up\" => \"rails/health") ? "/up" : "";
    }
    return plan;
}

}  // namespace nl::detect
