#include "drivers/oci/allowed_devices.h"

#include "base/strings.h"

#include <algorithm>
#include <filesystem>
#include <string_view>

namespace nl::drivers {
namespace {

// This is a list of what is harmless, because too many character devices also lead to a disk or to
// memory, such as /dev/sg0, /dev/nvme0, /dev/mapper/control and /dev/cpu/0/msr.
constexpr std::string_view kCommonDevicePatterns =
    "null zero full random urandom fuse kvm net/tun ppp vhost-net vhost-vsock infiniband "
    "infiniband/* "
    "nvidia* dri dri/* kfd dxg accel accel/* apex_* hailo* mali* mpp_service rga vchiq dma_heap "
    "dma_heap/* "
    "snd snd/* video* media* dvb dvb/* cec* lirc* "
    "ttyS* ttyUSB* ttyACM* ttyAMA* ttyTHS* ttymxc* serial serial/* rfcomm* "
    "bus/usb bus/usb/* usb/lp* usb/hiddev* hidraw* gpiochip* gpiomem* i2c-* spidev* pps* ptp*";

}  // namespace

bool is_common_device(const std::string& path) {
    return std::ranges::any_of(
        strings::split(kCommonDevicePatterns, " "),
        [&](std::string_view pattern) {
            return strings::glob_matches("/dev/" + std::string(pattern), path);
        }
    );
}

Result<std::string> allowed_device(
    const std::string& path, const std::optional<std::vector<std::string>>& allow_devices
) {
    std::error_code error;
    std::string real = std::filesystem::weakly_canonical(path, error).string();
    // Podman takes names of the Container Device Interface, which the node's owner has defined.
    const bool is_gpu_name =
        !path.starts_with('/') && !path.contains("..") && path.contains("/gpu=");
    real = is_gpu_name ? path : real;
    // The list may name a stable link, such as /dev/disk/by-id/NAME.
    const auto is_listed = [&](const std::string& entry) {
        return entry == real || std::filesystem::weakly_canonical(entry, error) == real;
    };
    if (!real.empty() && (allow_devices ? std::ranges::any_of(*allow_devices, is_listed)
                                        : is_gpu_name || is_common_device(real))) {
        return real;
    }
    return fail(
        ErrorCode::PermissionDenied,
        "device {} is not in the node's allow_devices: to allow it, list it there, in the driver's "
        "plugin block, with every other device that jobs use",
        path
    );
}

}  // namespace nl::drivers
