// Deploys random histories of a project to a model of the cluster. The model keeps its own account
// of what users have asked for, and each accepted plan must agree with it.

#include "release/deployment.h"

#include "release/carried_over.h"
#include "release/environments.h"
#include "release/job_parts.h"
#include "release/refresh.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <random>

namespace nl::release {
namespace {

constexpr const char* kImageVolume = "/srv/site";
constexpr const char* kDatabaseMount = "/var/lib/postgresql/data";

/// What the user has written for one environment.
struct Checkout {
    std::string image = "app:1";
    std::string uploads{};
    bool has_password{};
    bool starts_first{};
    bool keeps_image_volume{};
    bool database_in_web{};
    int major = 17;
    std::string data_directory = "17";
};

void mount(model::TaskGroup& group, const std::string& volume, const std::string& path) {
    group.volumes[volume] = {.type = "host", .source = volume, .create = true};
    group.tasks.front().volume_mounts.push_back({.volume = volume, .destination = path});
}

model::TaskGroup group_with_image(const std::string& name, const std::string& image) {
    model::TaskGroup group{.name = name, .count = 1};
    group.update = model::UpdateStrategy{.max_parallel = 1};
    group.tasks.push_back({.name = name, .driver = "docker", .config = {{"image", image}}});
    return group;
}

model::Job job_of(
    const std::string& id, const Checkout& checkout, const Map<std::int64_t>& counts = {}
) {
    model::TaskGroup web = group_with_image("web", checkout.image);
    model::ServicePublish site{.hosts = {id + ".test"}};
    site.basic_auth.resize(checkout.has_password ? 1 : 0, "ann:hash");
    web.services.push_back({.name = id, .publish = {site}});
    if (!checkout.uploads.empty()) {
        mount(web, checkout.uploads, "/uploads");
    }
    if (checkout.keeps_image_volume) {
        mount(web, id + "_site", kImageVolume);
    }
    if (checkout.database_in_web) {
        mount(web, id + "_mysql", "/var/lib/mysql");
    }
    web.update->canary = checkout.starts_first || web.volumes.empty() ? 1 : 0;
    web.count = counts.contains("web") ? counts.at("web") : 1;
    model::TaskGroup db = group_with_image("db", fmt::format("postgres:{}", checkout.major));
    db.tasks.front().env["PGDATA"] = checkout.data_directory;
    mount(db, id + "_rows", kDatabaseMount);
    model::Job job{.id = id, .type = "service"};
    job.task_groups = std::vector{web, db};
    return job;
}

/// One environment: its checkout, and what the cluster has of it.
struct Deployed {
    Checkout checkout{};
    /// The checkout of the registered job, with the images that it really got.
    std::optional<Checkout> running{};
    std::int64_t count = 1;
    /// The major version of the data in each directory.
    Map<int> data{};
    std::optional<WrittenImageVolume> written{};
    bool has_discarded{};
    /// The image that the checkout named when -from last gave it another.
    std::string promoted_over{};
};

class History {
public:
    explicit History(unsigned seed, Map<int>& seen) : random_(seed), seen_(seen) {}

    void step() {
        const std::string name = one_in(2) ? "" : "staging";
        Deployed& own = environments_[name];
        Checkout& checkout = own.checkout;
        switch (random_() % 14) {
            case 0:
                checkout.image = fmt::format(
                    "{}:{}", name.empty() || !one_in(3) ? "app" : "stub", random_() % 3
                );
                break;
            case 1:
                checkout.uploads =
                    one_in(4) ? ""
                              : (one_in(2) ? "shop" : environment_job("shop", name)) + "_uploads";
                break;
            case 2:
                checkout.has_password = !checkout.has_password;
                checkout.starts_first = one_in(2);
                checkout.database_in_web = one_in(6);
                break;
            case 3:
                checkout.major = one_in(4) ? 18 : 17;
                checkout.data_directory = one_in(4) ? "18" : "17";
                break;
            case 4:
                own.count = own.running ? std::int64_t(random_() % 3) : 1;
                break;
            case 5:
                if (own.running && !own.running->keeps_image_volume) {
                    own.written = {"web", kImageVolume, one_in(2)};
                }
                break;
            case 6:
                // The servers collect a stopped job.
                if (one_in(3)) {
                    own = {
                        .checkout = checkout, .data = own.data, .has_discarded = own.has_discarded
                    };
                }
                break;
            default:
                deploy(
                    name, name.empty() && one_in(2) && environments_["staging"].running, one_in(12)
                );
        }
    }

private:
    bool one_in(unsigned count) { return random_() % count == 0; }

    std::optional<model::Job> registered_job(const std::string& name) {
        const Deployed& own = environments_[name];
        return own.running ? std::optional(job_of(
                                 environment_job("shop", name), *own.running, {{"web", own.count}}
                             ))
                           : std::nullopt;
    }

    /// Plays the part of the command, and of the nodes that it asks.
    void deploy(const std::string& name, bool promotes, bool discards) {
        Deployed& own = environments_[name];
        const std::string id = environment_job("shop", name);
        const auto registered = registered_job(name);
        const auto staging = registered_job("staging");
        DeploymentFacts facts{
            .request =
                {.environment = name,
                 .is_generated = true,
                 .discarded_paths = std::vector<std::string>(discards ? 1 : 0, kImageVolume)},
            .registered = registered ? &*registered : nullptr
        };
        if (const auto production = registered_job(""); production && !name.empty()) {
            facts.request.production = {*production};
        }
        if (own.written) {
            facts.written_image_volumes = {*own.written};
        }
        Checkout next = own.checkout;
        next.keeps_image_volume |= keeps_image_volume(
            {facts.written_image_volumes, discarded_paths(project_, facts.request)}, kImageVolume
        );
        const CarryFacts carry{
            .registered = facts.registered,
            .promoted = promotes ? &*staging : nullptr,
            .scaled_groups = own.count == 1 ? std::set<std::string>() : std::set<std::string>{"web"}
        };
        const auto carried = carry_over(job_of(id, next), project_, carry);
        if (!carried) {
            ++seen_["nothing to promote"];
            return;
        }
        const auto take_images = [&](const std::set<std::string>& tasks,
                                     const std::optional<Checkout>& source) {
            next.image = tasks.contains("web") ? source->image : next.image;
            next.major = tasks.contains("db") ? source->major : next.major;
        };
        take_images(carried->promoted_images, environments_["staging"].running);
        take_images(carried->kept_images, own.running);
        const model::Job job = job_of(id, next, carried->counts);
        facts.promoted_over = carried->promoted_over;
        for (const model::TaskGroup& group : job.task_groups) {
            const model::TaskGroup* old = find_group(facts.registered, group.name);
            const bool is_changed = old == nullptr || old->tasks != group.tasks;
            facts.release.services.push_back(
                {.task = group.name, .group = group.name, .is_changed = is_changed}
            );
            facts.release.is_changed |= old == nullptr || *old != group;
        }
        const bool has_data = own.data.contains(next.data_directory);
        facts.postgres = {
            {"db",
             id + "_rows",
             next.major,
             has_data ? std::vector{own.data[next.data_directory]} : std::vector<int>(),
             has_data || own.data.empty() ? 0 : own.data.begin()->second}
        };
        const auto plan = plan_deployment(job, project_, facts);
        if (!plan) {
            ++seen_["refused"];
            return;
        }
        own.has_discarded |= discards;
        check_choices(own, next, job, promotes);
        check_data(name, next, job, *plan);
        project_.environments[name] = plan->record;
        project_ = decode_project(encode_project(project_)).value();
        EXPECT_EQ(project_.environment(name).protection.empty(), !next.has_password);
        own.checkout.keeps_image_volume = next.keeps_image_volume;
        own.running = next;
    }

    void check_choices(Deployed& own, const Checkout& next, const model::Job& job, bool promotes) {
        EXPECT_EQ(job.task_groups[0].count, own.count) << "a scaled count lasts";
        seen_["count of zero"] += own.count == 0 ? 1 : 0;
        const std::string theirs = promotes ? environments_["staging"].running->image : "";
        if (theirs.starts_with("app:")) {
            EXPECT_EQ(next.image, theirs);
            own.promoted_over = theirs == own.checkout.image ? "" : own.checkout.image;
        } else if (own.promoted_over == own.checkout.image) {
            EXPECT_EQ(next.image, own.running->image) << "a promotion lasts";
            ++seen_["lasting promotion"];
        } else {
            EXPECT_EQ(next.image, own.checkout.image)
                << "only the project's own images are promoted";
            seen_["foreign image"] += promotes ? 1 : 0;
            own.promoted_over.clear();
        }
    }

    void check_data(
        const std::string& name,
        const Checkout& next,
        const model::Job& job,
        const DeploymentPlan& plan
    ) {
        Deployed& own = environments_[name];
        const auto has_step = [&](Step::Kind kind, const std::string& subject) {
            return std::ranges::any_of(plan.steps, [&](const Step& step) {
                return step.kind == kind && step.subject == subject;
            });
        };
        if (name.empty() && !next.uploads.empty()) {
            has_production_uploads_ = true;
        }
        EXPECT_FALSE(!name.empty() && has_production_uploads_ && next.uploads == "shop_uploads")
            << "a copy writes production's volume";
        EXPECT_FALSE(next.database_in_web && job.task_groups[0].update->canary > 0)
            << "two versions share a database";
        EXPECT_FALSE(!own.data.empty() && !own.data.contains(next.data_directory) && own.count > 0)
            << "an empty database serves";
        EXPECT_EQ(own.data.try_emplace(next.data_directory, next.major).first->second, next.major);
        if (!own.running) {
            EXPECT_EQ(plan.outcome, DeploymentPlan::Outcome::Creates);
            return;
        }
        const bool is_replaced =
            registered_job(name)->task_groups[0].tasks != job.task_groups[0].tasks;
        if (own.written && is_replaced) {
            EXPECT_TRUE(next.keeps_image_volume || own.has_discarded || own.count > 1)
                << "written files are lost";
            ++seen_[next.keeps_image_volume ? "kept VOLUME" : "discarded VOLUME"];
            own.written.reset();
        }
        if (const std::string& old = own.running->uploads; !old.empty() && old != next.uploads) {
            EXPECT_TRUE(has_step(Step::Kind::LeaveBehind, old));
            ++seen_["left behind"];
        }
        EXPECT_EQ(has_step(Step::Kind::Restart, "web"), is_replaced && own.count > 0);
        const bool goes_down =
            is_replaced && own.count == 1 && job.task_groups[0].update->canary == 0;
        EXPECT_EQ(plan.outcome == DeploymentPlan::Outcome::UpdatesWithDowntime, goes_down);
        seen_["downtime"] += goes_down ? 1 : 0;
        EXPECT_EQ(
            std::ranges::any_of(
                plan.warnings, [](const std::string& one) { return one.contains("password"); }
            ),
            own.running->has_password && !next.has_password
        );
    }

    std::mt19937 random_;
    Map<int>& seen_;
    Project project_;
    Map<Deployed> environments_;
    bool has_production_uploads_{};
};

TEST(Deployment, NoHistoryDoesSilentHarm) {
    Map<int> seen;
    for (unsigned seed = 0; seed < 1000 && !HasFailure(); ++seed) {
        SCOPED_TRACE(fmt::format("seed {}", seed));
        History history(seed, seen);
        for (int step = 0; step < 40; ++step) {
            history.step();
        }
    }
    for (const char* event :
         {"refused",
          "count of zero",
          "lasting promotion",
          "foreign image",
          "kept VOLUME",
          "discarded VOLUME",
          "left behind",
          "downtime"}) {
        EXPECT_GT(seen[event], 20) << event;
    }
}

TEST(Deployment, AnImageOfTheEnvironmentsOwnFileIsNotPromoted) {
    const model::Job staging =
        job_of("shop--staging", {.image = "docker.io/library/app:2", .major = 18});
    Project project;
    project.environments["staging"].own_images = {"db"};
    EXPECT_EQ(
        carry_over(job_of("shop", {}), project, {.promoted = &staging}).value().promoted_images,
        std::set<std::string>{"web"}
    );
    project.environments["staging"].own_images.emplace_back("web");
    EXPECT_FALSE(carry_over(job_of("shop", {}), project, {.promoted = &staging}).has_value());
}

TEST(Deployment, SqliteInTheContainerNeedsTheUsersWord) {
    const model::Job job = job_of("shop", {});
    EXPECT_FALSE(check_request(job, {}, {.has_transient_sqlite = true}).has_value());
    EXPECT_TRUE(
        check_request(job, {}, {.is_preview = true, .has_transient_sqlite = true}).has_value()
    );
    const DeploymentFacts facts{
        .request = {.has_transient_sqlite = true, .discarded_paths = {"/app"}}
    };
    const Project project{.environments = {{"", plan_deployment(job, {}, facts).value().record}}};
    EXPECT_TRUE(check_request(job, project, {.has_transient_sqlite = true}).has_value());
}

TEST(Deployment, AProjectWithoutARecordIsAdopted) {
    EXPECT_FALSE(
        adopt_project(
            "shop", {}, {.volumes = {"shop_rows", "shop-postgres_data", "shopping--qa_rows"}}
        )
            .has_had_copies()
    );
    EXPECT_TRUE(adopt_project("shop", {}, {.volumes = {"shop-fix_shop_rows"}}).has_had_copies());
    const Project project = adopt_project(
        "shop",
        {},
        {.copies = {"shop--qa", "shop-fix"},
         .volumes = {"shop--old_rows"},
         .noted_copies = {{"shop--gone", ""}, {"note", ""}}}
    );
    EXPECT_EQ(project.environments, (Map<Environment>{{"gone", {}}, {"old", {}}, {"qa", {}}}));
    EXPECT_EQ(project.previews, std::vector<std::string>{"shop-fix"});
}

TEST(Deployment, ARefreshNeverWritesProductionsVolumes) {
    const model::Job production = job_of("shop", {.uploads = "shop_uploads"});
    const auto volumes =
        plan_refresh(job_of("shop--qa", {.uploads = "own"}), production, {}).value();
    ASSERT_EQ(volumes.size(), 2U);
    EXPECT_EQ(
        std::tuple(volumes[0].from, volumes[0].to, volumes[0].postgres_task),
        std::tuple("shop_uploads", "own", "")
    );
    EXPECT_EQ(
        std::tuple(volumes[1].from, volumes[1].to, volumes[1].postgres_task),
        std::tuple("shop_rows", "shop--qa_rows", "db")
    );
    EXPECT_FALSE(
        plan_refresh(job_of("shop--qa", {.uploads = "shop_uploads"}), production, {}).has_value()
    );
}

}  // namespace
}  // namespace nl::release
