#include "cli/requests/submission_lookup.h"

#include "cli/output/tables.h"
#include "cli/requests/local_agent.h"
#include "cli/submit/read_submission.h"
#include "model/runs/submission_numbers.h"
#include "model/runs/submitted.h"

#include <unistd.h>

#include <algorithm>
#include <functional>

namespace nl::cli {
namespace {

constexpr std::size_t kSubmissionSuffixLength = 8;
/// Each takes a request. Only in a namespace that several users share is it more than one.
constexpr std::size_t kOthersSubmissionsSkippedMax = 200;

std::int64_t create_index_of(const Value& job) {
    return Doc(job)["CreateIndex"].integer();
}

/// A resume counts as a submission. A stop changes the job too, but does not count.
std::int64_t submit_index_of(const Value& job) {
    return Doc(job)["Stop"].flag() ? create_index_of(job) : Doc(job)["JobModifyIndex"].integer();
}

Result<Value::List> list_in_namespace(Api& api, const std::string& ns, const std::string& prefix) {
    Query query{{"prefix", prefix}, {"meta", "true"}};
    if (!ns.empty()) {
        query.emplace_back("namespace", ns);
    }
    NL_TRY(const Value jobs, api.find_if_allowed({"jobs"}, std::move(query)));
    return Doc(jobs).list();
}

bool is_live(Doc job) {
    return job["Status"].text() != "dead" && !job["Stop"].flag();
}

struct SlurmNames {
    std::string number{};
    std::string name{};
};

/// An array's number is that of its first item. Those of its other items name no job.
SlurmNames slurm_names_of(Doc job) {
    const std::string numbers = job["Meta"][model::kNumbersMeta].text();
    if (numbers.empty()) {
        return {};
    }
    const std::string name_key = fmt::format("{}job-name", model::kLabelMetaPrefix);
    return {numbers.substr(0, numbers.find('-')), job["Meta"][name_key].text()};
}

Result<Value> find_by_id_or_name(
    const Context& context, Api& api, const std::string& ns, const std::string& typed
) {
    NL_TRY(Value::List jobs, list_in_namespace(api, ns, typed));
    const auto has_id = [&](Doc job) { return job["ID"].text() == typed; };
    const bool is_id = std::ranges::any_of(jobs, has_id);
    std::erase_if(jobs, [&](Doc job) {
        return is_id ? !has_id(job)
                     : !is_id_of_submission(job["ID"].text(), typed) ||
                           !read_submission(job).is_submitted;
    });
    if (!is_id && std::ranges::none_of(jobs, is_live)) {
        NL_TRY(const Value::List all, list_in_namespace(api, ns, ""));
        std::ranges::copy_if(all, std::back_inserter(jobs), [&](Doc job) {
            const SlurmNames names = slurm_names_of(job);
            return (names.number == typed || names.name == typed) &&
                   !is_id_of_submission(job["ID"].text(), typed);
        });
    }
    if (!is_id && std::ranges::count_if(jobs, is_live) == 1) {
        return *std::ranges::find_if(jobs, is_live);
    }
    if (jobs.size() > 1) {
        std::ranges::sort(jobs, std::greater(), create_index_of);
        return failure(
            "Several jobs are named \"{}\", so give the ID of one:\n\n{}",
            typed,
            job_table(context, jobs, is_id || api.settings().namespace_ == "*")
        );
    }
    return jobs.empty() ? Value() : jobs.front();
}

Result<bool> was_submitted_by_user(
    Api& api, Doc stub, const std::string& own_namespace, Doc token
) {
    const std::string ns = stub["Namespace"].text();
    if (ns == own_namespace) {
        return true;
    }
    NL_TRY(const Value job, api.find_if_allowed({"job", stub["ID"].text()}, {{"namespace", ns}}));
    const model::Submission submission = read_submission(job);
    if (submission.runs_as_submitter) {
        return submission.uid == std::to_string(::geteuid());
    }
    // Without access control, jobs have no token, and all users are one.
    const std::string accessor = Doc(job)["NomadTokenID"].text();
    return !job.is_null() && (accessor.empty() || accessor == token["AccessorID"].text());
}

Result<Value> find_last_submission(
    const Context& context, Api& api, const std::vector<std::string>& namespaces
) {
    Value::List jobs;
    for (const std::string& ns : namespaces) {
        NL_TRY(Value::List listed, list_in_namespace(api, ns, ""));
        std::ranges::copy_if(listed, std::back_inserter(jobs), [](Doc job) {
            return read_submission(job).is_submitted;
        });
    }
    std::ranges::sort(jobs, std::greater(), submit_index_of);
    jobs.resize(std::min(jobs.size(), kOthersSubmissionsSkippedMax));
    Value token;
    if (!jobs.empty() && !api.settings().token.empty()) {
        NL_TRY(token, api.find_if_allowed({"acl", "token", "self"}));
    }
    const std::string own = own_member_namespace(context.env(), api.settings());
    for (const Value& job : jobs) {
        NL_TRY(const bool is_own, was_submitted_by_user(api, job, own, token));
        if (is_own) {
            return job;
        }
    }
    return Value();
}

Result<Value> find_in_namespaces(
    const Context& context,
    Api& api,
    const std::vector<std::string>& namespaces,
    const std::string& typed
) {
    // "last" may also be a job's name, or the start of its ID. "@last" cannot.
    for (const std::string& ns : typed == "@last" ? std::vector<std::string>() : namespaces) {
        NL_TRY(Value job, find_by_id_or_name(context, api, ns, typed));
        if (!job.is_null()) {
            return job;
        }
    }
    return typed == "last" || typed == "@last" ? find_last_submission(context, api, namespaces)
                                               : Value();
}

}  // namespace

bool is_id_of_submission(std::string_view id, std::string_view name) {
    if (id.size() <= kSubmissionSuffixLength + 1) {
        return false;
    }
    const std::size_t hyphen = id.size() - kSubmissionSuffixLength - 1;
    return id[hyphen] == '-' && (name.empty() || id.substr(0, hyphen) == name) &&
           id.find_first_not_of("0123456789abcdef", hyphen + 1) == std::string_view::npos;
}

Result<Value> find_submission(const Context& context, Api& api, const std::string& typed) {
    if (typed.empty()) {
        return Value();
    }
    std::vector<std::string> namespaces{api.settings().namespace_};
    if (const std::string own = own_member_namespace(context.env(), api.settings());
        namespaces.front().empty() && !own.empty()) {
        namespaces.push_back(own);
    }
    NL_TRY(Value job, find_in_namespaces(context, api, namespaces, typed));
    if (const std::string ns = Doc(job)["Namespace"].text(); !ns.empty()) {
        api.use_namespace(ns);
    }
    return job;
}

JobTitles::JobTitles(Api& api, const std::string& ns) {
    Query query{{"prefix", "job-"}, {"meta", "true"}};
    if (!ns.empty()) {
        query.emplace_back("namespace", ns);
    }
    const Value jobs = api.get_for_display({"jobs"}, std::move(query));
    for (const Doc job : Doc(jobs).list()) {
        if (const SlurmNames names = slurm_names_of(job); !names.name.empty()) {
            names_[{job["Namespace"].text(), job["ID"].text()}] = names.number + " " + names.name;
        }
    }
}

std::string JobTitles::of(const std::string& ns, const std::string& id) const {
    const auto found = names_.find({ns, id});
    return found == names_.end() ? id : fmt::format("{} ({})", id, found->second);
}

Result<std::string> predecessor_named(const Context& context, Api& api, const std::string& typed) {
    NL_TRY(const Value job, find_in_namespaces(context, api, {api.settings().namespace_}, typed));
    return Doc(job)["ID"].text_or(typed);
}

}  // namespace nl::cli
