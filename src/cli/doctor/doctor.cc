// `doctor` checks this machine and its connections to the cluster, and prints how to fix problems.
#include "cli/doctor/doctor.h"

#include "agent/config/addresses/addresses.h"
#include "agent/config/config_file.h"
#include "agent/config/features/managed_settings.h"
#include "agent/fatal_error.h"
#include "agent/managed_tls/rejection.h"
#include "agent/node/parts/problem_monitor.h"
#include "cli/doctor/cluster_checks.h"
#include "cli/doctor/kept_files.h"
#include "cli/doctor/outdated_helpers.h"
#include "cli/output/problem_view.h"
#include "cli/requests/local_agent.h"
#include "install/agent_files.h"
#include "io/certificates.h"
#include "io/files.h"

#include <unistd.h>

#include <algorithm>

namespace nl::cli {
namespace {

constexpr Duration kCertificateWarningPeriod = hours(30 * 24);

Result<drivers::MachineCheckOptions> machine_check_options(const agent::Config& config) {
    const std::string data_dir = config.data_dir.value_or(install::kInstalledData);
    NL_TRY(
        auto out,
        agent::node_check_options(config.client ? *config.client : agent::ClientConfig{}, data_dir)
    );
    if (!config.client || !config.client->enabled.value_or(false)) {
        out.runs_tasks = false;
        out.directories = {data_dir};
        out.ports.clear();
        out.bridge_name.clear();
    }
    const auto add = [&](auto setting, std::int64_t standard, const char* purpose) {
        const std::int64_t port = agent::port_of(config, setting, standard);
        out.ports.push_back({port, port, "tcp", purpose});
    };
    if (config.server && config.server->enabled.value_or(false)) {
        add(&agent::PortsConfig::http, agent::kHttpPort, "the API and web interface");
        add(&agent::PortsConfig::rpc, agent::kRpcPort, "nodes and servers");
        add(&agent::PortsConfig::serf, agent::kSerfPort, "joining servers");
    } else if (out.runs_tasks) {
        add(&agent::PortsConfig::http, agent::kHttpPort, "the servers' probes of this machine");
    }
    std::erase_if(out.ports, [](const drivers::RequiredPorts& ports) { return ports.first == 0; });
    std::ranges::sort(out.ports, {}, &drivers::RequiredPorts::first);
    return out;
}

void check_this_machine(const drivers::MachineCheckOptions& options, DoctorReport& report) {
    for (const auto& found :
         {drivers::check_disks(options, false), drivers::check_machine(options)}) {
        report.problems.insert(report.problems.end(), found.begin(), found.end());
    }
    report.checked.emplace_back("the disk");
    if (options.runs_tasks) {
        report.checked.insert(
            report.checked.end(),
            {"the kernel", "cgroups", "container runtimes", "the bridge", "DNS"}
        );
    }
    if (::geteuid() == 0) {
        report.checked.emplace_back("the firewall");
    } else {
        report.skipped.emplace_back("the firewall (use sudo)");
    }
}

/// Returns advice on a faster runtime, or "". It is not a warning, because runc works.
std::string runtime_tip(const agent::Config& config, const drivers::MachineCheckOptions& options) {
    const auto exec = config.plugin.find("exec");
    const bool is_chosen = exec != config.plugin.end() && exec->second.config.contains("runtime");
    const bool is_ignored = std::ranges::count(options.ignored, "oci-runtime") > 0;
    if (!options.runs_tasks || is_chosen || is_ignored || !drivers::would_gain_from_crun()) {
        return "";
    }
    const std::string command = drivers::crun_install_command();
    return fmt::format(
        "\nTip: crun 1.8 or later starts exec tasks with about half the CPU time of runc. Once it "
        "is installed, new tasks use it.{}",
        command.empty() ? "" : "\n    " + command
    );
}

void check_certificate_file(
    const std::string& path, bool is_managed, WallTime now, DoctorReport& report
) {
    const auto pem = io::read_file(path);
    if (!pem && (is_managed || pem.error().code == ErrorCode::PermissionDenied)) {
        report.skipped.push_back(fmt::format("a certificate ({})", pem.error().message));
        return;
    }
    report.checked.push_back(path.substr(path.rfind('/') + 1));
    const auto add = [&](const std::string& what, const char* advice, bool is_error) {
        report.problems.push_back(
            {"certificate",
             fmt::format("The certificate {} {}. {}", path, what, advice),
             "",
             is_error}
        );
    };
    const char* const renew = is_managed ? "The agent renews it when it can reach a server."
                                         : "Replace it, and reload the agent.";
    const auto info = io::read_certificate(pem.value_or(""));
    if (!info) {
        add("is missing or invalid", "Restore the file.", true);
    } else if (now < info->not_before) {
        add("is not valid until " + to_rfc3339(info->not_before),
            "Check this machine's clock.",
            true);
    } else if (now > info->not_after) {
        add("expired at " + to_rfc3339(info->not_after), renew, true);
    } else if (info->not_after - now <
               std::min(kCertificateWarningPeriod, (info->not_after - info->not_before) / 6)) {
        add("expires at " + to_rfc3339(info->not_after), renew, false);
    }
}

void check_certificate_files(const agent::Config& config, WallTime now, DoctorReport& report) {
    if (config.managed_tls) {
        check_certificate_file(agent::cluster_files(config).identity(), true, now, report);
    } else if (config.tls &&
               (config.tls->http.value_or(false) || config.tls->rpc.value_or(false))) {
        for (const auto& file : {config.tls->ca_file, config.tls->cert_file}) {
            if (file) {
                check_certificate_file(*file, false, now, report);
            }
        }
    }
}

Result<void> diagnose(Context& context, DoctorReport& report) {
    const std::string root = context.env().variable(install::kRootVariable).value_or("");
    const bool has_flag = context.flags().given("config");
    const std::string path = has_flag ? context.text("config") : root + "/etc/nomad.d";
    const bool is_configured = has_flag || io::exists(path);
    agent::Config config;
    if (is_configured) {
        NL_TRY(config, agent::load_config({path}));
        report.checked.emplace_back("the configuration");
        if (const auto valid = agent::check_config(config); !valid) {
            report.problems.push_back({"configuration", valid.error().message, "", true});
        }
    } else {
        // Check what `install` would set up.
        config.server.ensure().enabled = true;
        config.client.ensure().enabled = true;
    }
    NL_TRY(const auto options, machine_check_options(config));
    check_this_machine(options, report);
    report.tip = runtime_tip(config, options);
    check_certificate_files(config, context.env().now(), report);
    const std::string data_dir = config.data_dir.value_or(root + install::kInstalledData);
    check_kept_files(config, data_dir, report);
    if (const std::string fatal = agent::stored_fatal_error(data_dir);
        !fatal.empty() && !install::running_agent(data_dir)) {
        report.problems.push_back(
            {"fatal-error", fmt::format("The agent exited with an error at {}.", fatal), "", true}
        );
    }
    if (auto helpers = outdated_helpers(
            {root + install::kLocalProgram, root + install::kPackagedProgram, data_dir + "/"}
        )) {
        report.problems.push_back(std::move(*helpers));
    }
    if (const std::string reason = agent::stored_rejection(config); !reason.empty()) {
        report.problems.push_back(
            {"rejected", fmt::format("The agent has stopped its work: {}.", reason), "", true}
        );
    } else if (context.on("local")) {
        report.skipped.emplace_back("the cluster (-local)");
    } else if (is_configured || context.flags().given("address") ||
               context.env().variable("NOMAD_ADDR")) {
        check_cluster(context, config, report);
    } else {
        report.skipped.push_back(fmt::format("the cluster ({} does not exist)", path));
    }
    std::erase_if(report.problems, [&](const model::NodeProblem& problem) {
        return std::ranges::count(options.ignored, problem.name) > 0;
    });
    return {};
}

Value doctor_report_json(const DoctorReport& report) {
    Value::List problems;
    for (const model::NodeProblem& one : report.problems) {
        problems.emplace_back(Value::Map{
            {"Name", one.name},
            {"Severity", one.is_error ? "error" : "warning"},
            {"Message", one.message},
            {"Fix", one.fix}
        });
    }
    return Value::Map{
        {"Problems", std::move(problems)},
        {"Checked", Value::List(report.checked.begin(), report.checked.end())},
        {"Skipped", Value::List(report.skipped.begin(), report.skipped.end())}
    };
}

Result<int> run_doctor(Context& context) {
    DoctorReport report;
    NL_TRY_VOID_OR(diagnose(context, report), "Error reading the agent's configuration");
    std::ranges::stable_partition(report.problems, &model::NodeProblem::is_error);
    if (context.on("json")) {
        context.ui().line(write_json(doctor_report_json(report), JsonStyle::Indented));
    } else {
        context.line("Checked {}.", fmt::join(report.checked, ", "));
        for (const std::string& what : report.skipped) {
            context.line("Did not check {}.", what);
        }
        context.ui().line(report.problems.empty() ? "\nNo problems found." : "");
        print_problems(context.ui(), report.problems);
        if (!report.tip.empty()) {
            context.ui().line(report.tip);
        }
    }
    return std::ranges::any_of(report.problems, &model::NodeProblem::is_error) ? 1 : 0;
}

}  // namespace

void print_machine_problems(const Context& context, const agent::Config& config) {
    DoctorReport report;
    if (const auto options = machine_check_options(config)) {
        check_this_machine(*options, report);
        report.tip = runtime_tip(config, *options);
    }
    if (!report.tip.empty()) {
        context.ui().line(report.tip + "\n");
    }
    if (!report.problems.empty()) {
        context.ui().line(
            "\nThis machine needs attention. Run `nomad-lite doctor` to check it again."
        );
        print_problems(context.ui(), report.problems);
        context.ui().line("");
    }
}

void add_doctor_command(Registry& registry) {
    registry.add("doctor", "Check this machine and its connections to the cluster", run_doctor)
        .help(
            "Checks the disk, kernel, cgroups, container engines, firewall, DNS, certificates and "
            "clock, and\n"
            "connects to the cluster's other machines. It changes nothing but a test object in an "
            "S3 store, and prints how to fix "
            "each problem.\n"
            "Run it as root on every machine.\n\n"
            "The exit code is 1 if there is an error, and 0 if there are only warnings."
        )
        .example("doctor")
        .text_flag(
            "config", "The agent's configuration file or directory. Defaults to /etc/nomad.d."
        )
        .bool_flag("local", "Check only this machine, without using the network.")
        .bool_flag("json", "Print the results as JSON.");
}

}  // namespace nl::cli
