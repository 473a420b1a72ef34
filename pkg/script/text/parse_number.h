// Numbers as Lua reads them.
#pragma once

namespace kdb::script {

// What tonumber() accepts: decimal, hexadecimal, "inf", "nan", with spaces around. `text` ends with
// a NUL, and only what comes before its first one counts.
bool ParseNumber(const char* text, double* number);

}  // namespace kdb::script
