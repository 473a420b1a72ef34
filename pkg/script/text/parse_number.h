// Numbers as Lua reads them.
#pragma once

namespace kdb::script {

// Parses as tonumber() does: decimal, hexadecimal, "inf" or "nan", with spaces around. `text` ends
// with a NUL, and only the part before the first NUL counts.
bool ParseNumber(const char* text, double* number);

}  // namespace kdb::script
