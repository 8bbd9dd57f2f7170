#include "drivers/programs/device_filter.h"

#include <fcntl.h>
#include <linux/bpf.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cstddef>
#include <cstring>
#include <vector>

namespace nl::launcher {
namespace {

std::vector<bpf_insn> filter_program(std::span<const std::uint64_t> numbers) {
    constexpr std::uint8_t kLoad = BPF_LDX | BPF_MEM | BPF_W;
    constexpr std::uint8_t kSkipUnlessEqual = BPF_JMP | BPF_JNE | BPF_K;
    constexpr std::int32_t kDeviceTypeMask = 0xFFFF;
    std::vector<bpf_insn> program{
        {kLoad, BPF_REG_2, BPF_REG_1, offsetof(bpf_cgroup_dev_ctx, access_type), 0},
        {BPF_ALU | BPF_AND | BPF_K, BPF_REG_2, 0, 0, kDeviceTypeMask},
        {kLoad, BPF_REG_3, BPF_REG_1, offsetof(bpf_cgroup_dev_ctx, major), 0},
        {kLoad, BPF_REG_4, BPF_REG_1, offsetof(bpf_cgroup_dev_ctx, minor), 0},
    };
    const auto decide = [&](bool allows) {
        program.push_back({BPF_ALU64 | BPF_MOV | BPF_K, BPF_REG_0, 0, 0, allows ? 1 : 0});
        program.push_back({BPF_JMP | BPF_EXIT, 0, 0, 0, 0});
    };
    for (std::size_t i = 0; i + 1 < numbers.size(); i += 2) {
        // Each mismatch jumps to the comparisons of the next device.
        program.push_back({kSkipUnlessEqual, BPF_REG_2, 0, 4, BPF_DEVCG_DEV_CHAR});
        program.push_back({kSkipUnlessEqual, BPF_REG_3, 0, 3, static_cast<std::int32_t>(numbers[i])}
        );
        program.push_back(
            {kSkipUnlessEqual, BPF_REG_4, 0, 2, static_cast<std::int32_t>(numbers[i + 1])}
        );
        decide(false);
    }
    decide(true);
    return program;
}

}  // namespace

bool deny_devices(const char* cgroup, std::span<const std::uint64_t> numbers) {
    const std::vector<bpf_insn> program = filter_program(numbers);
    // The kernel requires the union's unused bytes to be zero.
    bpf_attr request{};
    std::memset(&request, 0, sizeof request);
    request.prog_type = BPF_PROG_TYPE_CGROUP_DEVICE;
    request.insns = reinterpret_cast<std::uintptr_t>(program.data());
    request.insn_cnt = static_cast<std::uint32_t>(program.size());
    request.license = reinterpret_cast<std::uintptr_t>("Apache-2.0");
    const auto filter = static_cast<int>(syscall(SYS_bpf, BPF_PROG_LOAD, &request, sizeof request));
    if (filter < 0) {
        return false;
    }
    const int directory = open(cgroup, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    std::memset(&request, 0, sizeof request);
    request.target_fd = static_cast<std::uint32_t>(directory);
    request.attach_bpf_fd = static_cast<std::uint32_t>(filter);
    request.attach_type = BPF_CGROUP_DEVICE;
    request.attach_flags = BPF_F_ALLOW_MULTI;
    const bool is_attached = syscall(SYS_bpf, BPF_PROG_ATTACH, &request, sizeof request) == 0;
    close(filter);
    close(directory);
    return is_attached;
}

}  // namespace nl::launcher
