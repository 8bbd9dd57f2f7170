// Search by prefix, and fuzzy search: names that hold a text anywhere, whatever their case.
#include "api/handling/access.h"
#include "api/handling/body.h"
#include "api/handling/listing.h"
#include "api/handling/params.h"
#include "api/handling/reading.h"
#include "api/routes.h"
#include "api/status.h"
#include "base/check.h"
#include "base/letters.h"
#include "base/uuid_prefix.h"
#include "model/csi.h"
#include "model/host_volume.h"
#include "server/verdicts/verdict_table.h"
#include "server/evals/queue_answers.h"
#include "server/verdicts/verdicts.h"
#include "state/queries/csi.h"
#include "wire/value_json.h"

#include <array>
#include <map>
#include <tuple>

namespace nl::api {
namespace {

using policy::ObjectKind;

/// Matches of one context at most.
constexpr std::size_t kMatchesMax = 20;

constexpr std::array<std::string_view, 12> kContexts{
    "allocs",
    "jobs",
    "nodes",
    "node_pools",
    "evals",
    "deployment",
    "plugins",
    "volumes",
    "scaling_policy",
    "vars",
    "namespaces",
    "host_volumes",
};
/// What is found in each of them.
constexpr std::array<ObjectKind, kContexts.size()> kKinds{
    ObjectKind::Allocation,
    ObjectKind::Job,
    ObjectKind::Node,
    ObjectKind::NodePool,
    ObjectKind::Evaluation,
    ObjectKind::Deployment,
    ObjectKind::CsiPlugin,
    ObjectKind::ListedCsiVolume,
    ObjectKind::ScalingPolicy,
    ObjectKind::Variable,
    ObjectKind::Namespace,
    ObjectKind::HostVolume,
};

ObjectKind kind_of(std::string_view context_name) {
    const auto* const at = std::ranges::find(kContexts, context_name);
    NL_ASSERT(at != kContexts.end());
    return kKinds[static_cast<std::size_t>(at - kContexts.begin())];
}

class Matches {
public:
    /// False when there are enough.
    bool add(std::string text) {
        if (found_.size() == kMatchesMax) {
            truncated_ = true;
            return false;
        }
        found_.emplace_back(std::move(text));
        return true;
    }
    Value list() const { return found_.empty() ? Value() : Value(found_); }
    bool truncated() const { return truncated_; }

private:
    Value::List found_;
    bool truncated_ = false;
};

/// The prefix of an id, cut to an even number of digits as the tables need it.
std::string even_prefix(std::string_view prefix) {
    std::size_t digits = 0;
    for (const char c : prefix) {
        digits += c == '-' ? 0 : 1;
    }
    if (digits % 2 == 1) {
        prefix.remove_suffix(1);
    }
    return std::string(prefix);
}

/// Whether the context may hold the prefix at all: one of UUIDs is left out of the answer for a
/// text that begins none.
bool may_hold(std::string_view context_name, std::string_view prefix) {
    if (context_name != "allocs" && context_name != "nodes" && context_name != "evals" &&
        context_name != "deployment") {
        return true;
    }
    constexpr std::size_t kUuidChars = 36;
    constexpr std::ptrdiff_t kUuidHyphens = 4;
    return prefix.size() <= kUuidChars && std::ranges::count(prefix, '-') <= kUuidHyphens &&
           prefix.find_first_not_of("0123456789abcdefABCDEF-") == std::string_view::npos;
}

template <class Range, class Show>
void collect(Matches& out, const Range& range, const Show& show) {
    for (const auto& row : range) {
        const std::optional<std::string> text = show(row);
        if (text && !out.add(*text)) {
            return;
        }
    }
}

Matches search_in(
    std::string_view context_name,
    const std::string& prefix,
    const std::string& ns,
    const Context& c
) {
    Matches out;
    const auto named = [&](const std::string& text) -> std::optional<std::string> {
        return text.starts_with(prefix) ? std::optional(text) : std::nullopt;
    };
    const ObjectKind kind = kind_of(context_name);
    const std::string beginning = uuid_text_prefix(prefix);
    const auto identified = [&](const Uuid& id) -> std::optional<std::string> {
        std::string text = id.str();
        return text.starts_with(beginning) ? std::optional(std::move(text)) : std::nullopt;
    };
    const auto owned = [&](const auto& row) {
        return visible(c, ns, {kind, row.namespace_}) ? identified(row.id) : std::nullopt;
    };
    const std::string even = even_prefix(prefix);
    if (context_name == "jobs") {
        const auto range = ns == kAllNamespaces ? c.state.jobs() : c.state.jobs(ns, prefix);
        collect(out, range, [&](const auto& row) {
            return visible(c, ns, {kind, row.job->namespace_}) ? named(row.job->id) : std::nullopt;
        });
    } else if (context_name == "evals") {
        collect(out, even.empty() ? c.state.evals() : c.state.evals_with_prefix(even), owned);
    } else if (context_name == "deployment") {
        collect(
            out, even.empty() ? c.state.deployments() : c.state.deployments_with_prefix(even), owned
        );
    } else if (context_name == "allocs") {
        collect(
            out,
            even.empty() ? c.state.allocs() : c.state.allocs_with_prefix(even),
            [&](const state::AllocView& alloc) {
                return visible(c, ns, {kind, alloc.namespace_()}) ? identified(alloc.id())
                                                                  : std::nullopt;
            }
        );
    } else if (context_name == "nodes") {
        collect(
            out,
            even.empty() ? c.state.nodes() : c.state.nodes_with_prefix(even),
            [&](const auto& node) { return identified(node.id); }
        );
    } else if (context_name == "namespaces") {
        collect(out, c.state.namespaces(prefix), [&](const auto& row) {
            return may_see(c, {kind, "", row.name}) ? named(row.name) : std::nullopt;
        });
    } else if (context_name == "node_pools") {
        collect(out, c.state.node_pools(prefix), [&](const auto& row) {
            return may_see(c, {kind, "", row.name}) ? named(row.name) : std::nullopt;
        });
    } else if (context_name == "vars") {
        const auto range =
            ns == kAllNamespaces ? c.state.variables() : c.state.variables(ns, prefix);
        collect(out, range, [&](const auto& row) {
            return may_see(c, {kind, row.meta.namespace_, row.meta.path}) ? named(row.meta.path)
                                                                          : std::nullopt;
        });
    } else if (context_name == "scaling_policy") {
        collect(out, c.state.scaling_policies(), [&](const auto& row) {
            return visible(c, ns, {kind, row.namespace_}) ? named(row.id) : std::nullopt;
        });
    } else if (context_name == "plugins") {
        collect(out, state::csi_plugins(c.state), [&](const auto& row) {
            return named(row.first);
        });
    } else if (context_name == "volumes") {
        const auto range =
            ns == kAllNamespaces ? c.state.csi_volumes() : c.state.csi_volumes(ns, prefix);
        collect(out, range, [&](const auto& row) {
            return visible(c, ns, {kind, row.namespace_}) ? named(row.id) : std::nullopt;
        });
    } else if (context_name == "host_volumes") {
        const auto range =
            ns == kAllNamespaces ? c.state.host_volumes() : c.state.host_volumes(ns, beginning);
        collect(out, range, [&](const auto& row) {
            return visible(c, ns, {kind, row.namespace_}) && row.id.starts_with(beginning)
                       ? std::optional(row.id)
                       : std::nullopt;
        });
    }
    return out;
}

bool is_context(std::string_view name) {
    return std::ranges::find(kContexts, name) != kContexts.end();
}

Response bad_context(std::string_view wanted) {
    return text_response(
        500,
        fmt::format(
            "context must be one of [{}] or 'all' for all contexts; got \"{}\"",
            fmt::join(kContexts, " "),
            wanted
        )
    );
}

/// Whether the caller may look in a context at all; what it then finds is checked one by one.
bool may_search(const Context& c, std::string_view name, std::string_view ns) {
    if (name == "plugins") {
        return caller_of(c).acl->allows_plugin(policy::Level::List);
    }
    return may_see_some(c, kind_of(name), ns);
}

Outcome search(const Request& request, const PathValues&, const Context& context) {
    NL_TRY(const auto& body, body_object(request));
    const std::string prefix = text_member(body, "Prefix");
    const std::string wanted = text_member(body, "Context");
    const bool all = wanted.empty() || wanted == "all";
    if (!all && !is_context(wanted)) {
        return bad_context(wanted);
    }
    if (!all && !may_search(context, wanted, namespace_of(request))) {
        return denied();
    }
    return read_envelope(
        request,
        context,
        [prefix, wanted, all, ns = namespace_of(request)](const Context& c, const ReadOptions&)
            -> Result<Look> {
            Value::Map matches;
            Value::Map truncations;
            for (const std::string_view name : kContexts) {
                if ((all || name == wanted) && may_search(c, name, ns) &&
                    may_hold(name, even_prefix(prefix))) {
                    const Matches found = search_in(name, prefix, ns, c);
                    matches.emplace(name, found.list());
                    truncations.emplace(name, found.truncated());
                }
            }
            const Value answer(
                Value::Map{{"Matches", std::move(matches)}, {"Truncations", std::move(truncations)}}
            );
            return Look{json_response(wire::write_json(answer)), c.state.index(), {}, {}};
        }
    );
}

// ---- fuzzy

/// A match, ordered as it is shown: where the text stands in the name, then the shorter name, then
/// by the alphabet.
struct FuzzyMatch {
    std::size_t at = 0;
    std::string id;
    std::vector<std::string> scope;

    auto order() const { return std::tuple(at, id.size(), std::tie(id, scope)); }
};

class FuzzySearch {
public:
    FuzzySearch(std::string_view text, std::string ns, const Context& c)
        : text_(lower_case(text)),
          is_verdict_(server::verdicts::is_word(text_)),
          ns_(std::move(ns)),
          c_(c) {}

    void run(std::string_view context_name) {
        // The kinds known by ids alone are searched by prefix, as in Nomad.
        if (context_name == "evals" || context_name == "deployment" ||
            context_name == "scaling_policy" || context_name == "volumes" ||
            context_name == "host_volumes") {
            matches_[std::string(context_name)];
            truncations_[std::string(context_name)] = false;
            const Matches found = search_in(context_name, text_, ns_, c_);
            const Value list = found.list();
            if (const auto* ids = list.as_list()) {
                for (const Value& id : *ids) {
                    matches_[std::string(context_name)].push_back({0, *id.as_string(), {}});
                }
            }
            truncations_[std::string(context_name)] = found.truncated();
            return;
        }
        truncations_[std::string(context_name)] = false;
        if (context_name == "jobs") {
            jobs();
        } else if (context_name == "allocs") {
            scan(context_name, c_.state.allocs(), [this](const state::AllocView& alloc) {
                if (visible(c_, ns_, {ObjectKind::Allocation, alloc.namespace_()})) {
                    consider("allocs", alloc.name(), {alloc.namespace_(), alloc.id().str()});
                }
            });
        } else if (context_name == "nodes") {
            scan(context_name, c_.state.nodes(), [this](const model::Node& node) {
                consider(
                    "nodes",
                    node.name,
                    {node.id.str()},
                    is_verdict_ && server::node_verdict(node).word == text_
                );
            });
        } else if (context_name == "namespaces") {
            scan(context_name, c_.state.namespaces(), [this](const model::Namespace& row) {
                if (may_see(c_, {ObjectKind::Namespace, "", row.name})) {
                    consider("namespaces", row.name, {});
                }
            });
        } else if (context_name == "node_pools") {
            scan(context_name, c_.state.node_pools(), [this](const model::NodePool& row) {
                if (may_see(c_, {ObjectKind::NodePool, "", row.name})) {
                    consider("node_pools", row.name, {});
                }
            });
        } else if (context_name == "plugins") {
            scan(context_name, state::csi_plugins(c_.state), [this](const auto& row) {
                consider("plugins", row.first, {});
            });
        } else if (context_name == "vars") {
            scan(context_name, c_.state.variables(), [this](const state::VariableRow& row) {
                if (visible(c_, ns_, {ObjectKind::Variable, row.meta.namespace_, row.meta.path})) {
                    consider("vars", row.meta.path, {row.meta.namespace_, row.meta.path});
                }
            });
        }
    }

    Value answer() {
        Value::Map matches;
        Value::Map truncations;
        for (auto& [name, found] : matches_) {
            std::ranges::sort(found, [](const FuzzyMatch& a, const FuzzyMatch& b) {
                return a.order() < b.order();
            });
            Value::List list;
            for (FuzzyMatch& match : found) {
                Value::Map one{{"ID", std::move(match.id)}};
                if (!match.scope.empty()) {
                    one.emplace("Scope", Value::List(match.scope.begin(), match.scope.end()));
                }
                list.emplace_back(std::move(one));
            }
            matches.emplace(name, std::move(list));
        }
        for (const auto& [name, truncated] : truncations_) {
            truncations.emplace(name, truncated);
        }
        return Value::Map{{"Matches", std::move(matches)}, {"Truncations", std::move(truncations)}};
    }

private:
    template <class Rows, class Each>
    void scan(std::string_view context_name, const Rows& rows, const Each& each) {
        std::size_t seen = 0;
        for (const auto& row : rows) {
            if (++seen > c_.agent->limits.fuzzy_scan_max) {
                truncations_[std::string(context_name)] = true;
                return;
            }
            each(row);
        }
    }

    void consider(
        const std::string& context_name,
        const std::string& name,
        std::vector<std::string> scope,
        bool has_verdict = false
    ) {
        const std::size_t at = lower_case(name).find(text_);
        if (at == std::string::npos && !has_verdict) {
            return;
        }
        auto& found = matches_[context_name];
        if (found.size() == c_.agent->limits.fuzzy_matches_max) {
            truncations_[context_name] = true;
            return;
        }
        found.push_back({at, name, std::move(scope)});
    }

    void jobs() {
        const auto rows = ns_ == kAllNamespaces ? c_.state.jobs() : c_.state.jobs(ns_);
        scan("jobs", rows, [this](const state::JobRow& row) {
            if (visible(c_, ns_, {ObjectKind::Job, row.job->namespace_})) {
                job(*row.job);
            }
        });
    }

    void job(const model::Job& job) {
        const std::string& ns = job.namespace_;
        const bool has_verdict = is_verdict_ && server::has_own_verdict(c_.state, job) &&
                                 server::job_verdict(c_.state, job, c_.wall, &queue_).word == text_;
        consider("jobs", job.name, {ns, job.id}, has_verdict);
        for (const model::TaskGroup& group : job.task_groups) {
            consider("groups", group.name, {ns, job.id});
            for (const model::Service& service : group.services) {
                consider("services", service.name, {ns, job.id, group.name});
            }
            for (const model::Task& task : group.tasks) {
                consider("tasks", task.name, {ns, job.id, group.name});
                for (const model::Service& service : task.services) {
                    consider("services", service.name, {ns, job.id, group.name, task.name});
                }
                program(task, {ns, job.id, group.name, task.name});
            }
        }
    }

    /// What a task runs, as its driver's block names it.
    void program(const model::Task& task, const std::vector<std::string>& scope) {
        const auto from = [&](const char* key, const char* context_name) {
            const auto found = task.config.find(key);
            const std::string* text =
                found == task.config.end() ? nullptr : found->second.as_string();
            if (text != nullptr) {
                consider(context_name, *text, scope);
            }
        };
        if (task.driver == "docker" || task.driver == "podman") {
            from("image", "images");
        } else if (task.driver == "exec" || task.driver == "raw_exec" || task.driver == "exec2") {
            from("command", "commands");
        } else if (task.driver == "java") {
            from("class", "classes");
            from("jar_path", "commands");
        } else if (task.driver == "qemu") {
            from("image_path", "images");
        }
    }

    std::string text_;
    /// The text is a verdict's word: it also finds the jobs and nodes that have it.
    bool is_verdict_;
    std::string ns_;
    const Context& c_;
    server::QueueAnswers queue_;
    std::map<std::string, std::vector<FuzzyMatch>> matches_;
    std::map<std::string, bool> truncations_;
};

Outcome fuzzy(const Request& request, const PathValues&, const Context& context) {
    NL_TRY(const auto& body, body_object(request));
    const std::string text = text_member(body, "Text");
    const std::string wanted = text_member(body, "Context");
    const bool all = wanted.empty() || wanted == "all";
    if (!all && !is_context(wanted)) {
        return bad_context(wanted);
    }
    const ServerLimits& limits = context.agent->limits;
    if (!limits.fuzzy_search) {
        return text_response(500, "fuzzy search is not enabled");
    }
    if (text.size() < limits.fuzzy_term_min) {
        return text_response(
            500,
            fmt::format(
                "fuzzy search query must be at least {} characters, got {}",
                limits.fuzzy_term_min,
                text.size()
            )
        );
    }
    if (!all && !may_search(context, wanted, namespace_of(request))) {
        return denied();
    }
    return read_envelope(
        request,
        context,
        [text, wanted, all, ns = namespace_of(request)](const Context& c, const ReadOptions&)
            -> Result<Look> {
            FuzzySearch search(text, ns, c);
            for (const std::string_view name : kContexts) {
                if ((all || name == wanted) && may_search(c, name, ns)) {
                    search.run(name);
                }
            }
            return Look{json_response(wire::write_json(search.answer())), c.state.index(), {}, {}};
        }
    );
}

constexpr Route kSearchRoutes[] = {
    {{kPut, "/v1/search", Where::Server, "seen", ""},
     "Find objects by ID prefix.",
     search,
     {.timer = "search.prefix_search", .namespace_in_body = true}},
    {{kPut, "/v1/search/fuzzy", Where::Server, "any", ""},
     "Find objects by any part of a name.",
     fuzzy,
     {.timer = "search.fuzzy_search", .namespace_in_body = true}},
};

}  // namespace

std::span<const Route> search_routes() {
    return kSearchRoutes;
}

}  // namespace nl::api
