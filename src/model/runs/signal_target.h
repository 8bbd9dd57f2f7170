#pragma once
// A signal for an item of `job submit -here` can be meant for only some of its processes. The
// target travels in the bits above the signal's number.

namespace nl::model {

enum class SignalTarget : unsigned char {
    ProcessGroup = 0,
    /// Only the command's own process.
    Command = 1,
    /// The processes that have given themselves the name kStepProcessName.
    Steps = 2,
};

inline constexpr int kSignalTargetUnit = 256;

constexpr int targeted_signal(int number, SignalTarget target) {
    return number + (kSignalTargetUnit * static_cast<int>(target));
}
constexpr int number_of_signal(int targeted) {
    return targeted % kSignalTargetUnit;
}
constexpr SignalTarget target_of_signal(int targeted) {
    return static_cast<SignalTarget>(targeted / kSignalTargetUnit);
}

}  // namespace nl::model
