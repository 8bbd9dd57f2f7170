// How well a job has used its cores and its memory: seff.

#include "slurm/reports.h"

namespace nl::slurm {
namespace {

constexpr double kBytesPerMebibyte = 1 << 20;

std::string efficiency_size(double mebibytes) {
    constexpr double kPerGibibyte = 1024;
    return mebibytes < kPerGibibyte ? fmt::format("{:.2f} MB", mebibytes)
                                    : fmt::format("{:.2f} GB", mebibytes / kPerGibibyte);
}

double percent_of(double part, double whole) {
    return whole > 0 ? 100 * part / whole : 0;
}

}  // namespace

std::string print_seff(const JobRow& row) {
    const Job& job = *row.job;
    const Item& item = *row.item;
    const bool is_over = has_ended(item.state);
    std::string out = fmt::format("Job ID: {}\n", item.number);
    out += job.is_array ? fmt::format("Array Job ID: {}\n", row.id()) : "";
    out += fmt::format(
        "Cluster: {}\nUser: {}\nState: {}{}\nCores: {}\n",
        kClusterName,
        job.user,
        state_name(item.state),
        is_over ? fmt::format(" (exit code {})", item.exit_code) : "",
        job.cpus
    );
    if (!is_over || item.start == 0) {
        return out + "Efficiency is available only for a job that has run and ended.\n";
    }
    const std::int64_t core_seconds = row.elapsed() * job.cpus;
    const double used_mb = static_cast<double>(item.peak_memory_bytes) / kBytesPerMebibyte;
    const auto limit_mb = static_cast<double>(job.memory_mb);
    return out +
           fmt::format(
               "CPU Utilized: {}\nCPU Efficiency: {:.2f}% of {} core-walltime\n"
               "Job Wall-clock time: {}\nMemory Utilized: {}\nMemory Efficiency: {:.2f}% of {}\n",
               long_duration(item.cpu_time_ms / 1000),
               percent_of(
                   static_cast<double>(item.cpu_time_ms) / 1000, static_cast<double>(core_seconds)
               ),
               long_duration(core_seconds),
               long_duration(row.elapsed()),
               efficiency_size(used_mb),
               percent_of(used_mb, limit_mb),
               efficiency_size(limit_mb)
           );
}

}  // namespace nl::slurm
