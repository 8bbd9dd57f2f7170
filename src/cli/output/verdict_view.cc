#include "cli/output/verdict_view.h"

#include "cli/output/one_line.h"

#include <algorithm>
#include <map>
#include <vector>

namespace nl::cli {
namespace {

/// The maximum number of problems printed after a list; `top` shows more.
constexpr std::size_t kProblemsPrintedMax = 10;
constexpr std::size_t kVerdictLineMax = 1000;

bool shows_verdicts(const Context& context) {
    return context.env().out_is_terminal || context.on("verdict");
}

/// Returns the verdict's reason, last error and help, omitting empty ones.
Pairs verdict_details(Doc verdict) {
    Pairs out;
    for (const auto& [title, field] :
         {std::pair("Reason", "Reason"),
          std::pair("Last Error", "LastError"),
          std::pair("Help", "Help")}) {
        if (const std::string text = verdict[field].text(); !text.empty()) {
            out.emplace_back(title, one_line(text, kVerdictLineMax));
        }
    }
    return out;
}

/// Formats a problem as a summary line followed by its details.
std::string problem_lines(const Context& context, const std::string& name, Doc verdict) {
    std::string out = fmt::format(
        "{}: {} ({})",
        one_line(name, kVerdictLineMax),
        verdict["Word"].text(),
        context.ago(verdict["Since"])
    );
    for (const auto& [title, text] : verdict_details(verdict)) {
        out += title == "Reason" ? ": " + text : fmt::format("\n  {}: {}", title, text);
    }
    return out;
}

}  // namespace

FlagSpec verdict_flag() {
    return bool_flag(
        "verdict", "Show the health status and its reason even if the output is not a terminal."
    );
}

bool has_verdicts(const Value::List& objects) {
    return std::ranges::any_of(objects, [](Doc one) { return !one["Verdict"].is_null(); });
}

std::string in_verdict_color(const Ui& ui, Doc verdict, std::string_view text) {
    const std::string tone = verdict["Tone"].text();
    return tone == "bad"    ? ui.red(text)
           : tone == "wait" ? ui.yellow(text)
           : tone == "busy" ? ui.cyan(text)
           : tone == "good" ? ui.green(text)
                            : std::string(text);
}

void show_verdict(const Context& context, Api& api, std::string_view noun, const std::string& id) {
    const Value response = api.get_for_display({noun, id, "verdict"});
    const Doc verdict = Doc(response);
    if (verdict["Word"].text().empty()) {
        return;
    }
    if (!shows_verdicts(context)) {
        if (verdict["Problem"].flag()) {
            // Start a separate section, in case both output streams are merged.
            context.ui().warn("\n" + problem_lines(context, fmt::format("This {}", noun), verdict));
        }
        return;
    }
    Pairs pairs{
        {"Verdict", in_verdict_color(context.ui(), verdict, verdict["Word"].text())},
        {"Since",
         fmt::format("{} ({})", context.time(verdict["Since"]), context.ago(verdict["Since"]))}
    };
    std::ranges::move(verdict_details(verdict), std::back_inserter(pairs));
    context.line("");
    context.ui().line(key_values(pairs));
}

bool print_job_problem(const Context& context, Api& api, const std::string& job) {
    const Value response = api.get_for_display({"job", job, "verdict"});
    if (!Doc(response)["Problem"].flag()) {
        return false;
    }
    context.ui().warn("\n" + problem_lines(context, job, Doc(response)));
    return true;
}

std::string run_result(const Context& context, Api& api, Doc run) {
    const Value verdict = api.get_for_display({"job", run["ID"].text(), "verdict"});
    return fmt::format(
        "{}, submitted {}",
        Doc(verdict)["Word"].text_or(run["Status"].text()),
        context.ago(run["SubmitTime"])
    );
}

void show_with_verdicts(
    const Context& context,
    Api& api,
    std::string_view noun,
    Value::List objects,
    const std::function<std::string(const Value::List&)>& make_table
) {
    const bool shown = shows_verdicts(context);
    if (!shown && !context.env().err_is_terminal) {
        // A script that merges both streams would mistake extra lines for table rows.
        context.ui().line(make_table(objects));
        return;
    }
    Query query{{"kind", std::string(noun)}};
    query.emplace_back(shown ? "children" : "problems", "true");
    const Value response = api.get_for_display({"verdicts"}, std::move(query));
    const Value::List& subjects = Doc(response).list();
    const auto key = [](Doc one) { return std::pair(one["Namespace"].text(), one["ID"].text()); };
    std::map<std::pair<std::string, std::string>, Value*> listed;
    for (Value& object : objects) {
        listed.emplace(key(object), &object);
    }
    std::vector<std::string> problems;
    for (const Doc subject : subjects) {
        const auto found = listed.find(key(subject));
        if (found == listed.end() || found->second->as_map() == nullptr) {
            continue;
        }
        const Doc verdict = subject["Verdict"];
        if (shown) {
            found->second->as_map()->emplace(
                "Verdict", in_verdict_color(context.ui(), verdict, verdict["Word"].text())
            );
        }
        // The parent job reports a run's failure until a later run succeeds.
        if (verdict["Problem"].flag() && Doc(*found->second)["ParentID"].text().empty()) {
            problems.push_back(problem_lines(context, subject["Name"].text(), verdict));
        }
    }
    context.ui().line(make_table(objects));
    if (problems.size() > kProblemsPrintedMax) {
        const std::size_t more = problems.size() - kProblemsPrintedMax;
        problems.resize(kProblemsPrintedMax);
        problems.push_back(fmt::format("And {} more: {} top", more, context.program()));
    }
    if (!problems.empty() && shown) {
        context.ui().section("Needs Attention");
        context.ui().line(join(problems, "\n"));
    } else if (!problems.empty()) {
        context.ui().warn(join(problems, "\n"));
    }
}

}  // namespace nl::cli
