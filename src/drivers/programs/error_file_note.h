#pragma once
// The line in an item's log that names its file of -stderr. A retry appends to that file, so the
// line also says where this attempt's part begins.

namespace nl::launcher {

inline constexpr const char* kErrorFileNote = "Standard error is in ";
/// These two enclose the file's size at the start of the attempt, unless it was empty.
inline constexpr const char* kEarlierErrorsBegin = ", after ";
inline constexpr const char* kEarlierErrorsEnd = " bytes of earlier attempts";

}  // namespace nl::launcher
